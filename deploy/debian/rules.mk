#!/usr/bin/make -f
# deploy/package installs this file as debian/rules. It has already built the programs in $(PICKET_BUILD_DIR).

%:
	dh $@

override_dh_auto_install:
	DESTDIR=$(CURDIR)/debian/tmp cmake --install "$(PICKET_BUILD_DIR)" --prefix /usr
	DESTDIR=$(CURDIR)/debian/tmp cmake --install "$(PICKET_BUILD_DIR)" --prefix /usr --component python
ifeq ($(filter nojava,$(DEB_BUILD_PROFILES)),)
	DESTDIR=$(CURDIR)/debian/tmp cmake --install "$(PICKET_BUILD_DIR)" --prefix /usr --component hadoop
endif

override_dh_installchangelogs:
	dh_installchangelogs CHANGELOG.md

# The console's chart library is compiled into these programs, and its license requires its notice.
execute_after_dh_installdocs:
	if grep -q '^PICKET_CHART_JS:[A-Z]*=/usr/share/javascript/' "$(PICKET_BUILD_DIR)/CMakeCache.txt"; then \
	  for package in picket-client picket-server; do \
	    cp /usr/share/doc/libjs-chart.js/copyright debian/$$package/usr/share/doc/$$package/copyright.chart.js || exit; \
	  done; \
	fi

# Compatibility level 13 does not run it by itself. The user must exist before /run/picket is given to it.
execute_before_dh_installtmpfiles:
	dh_installsysusers

# A server cannot start before its directory is initialised, and a cluster is upgraded in an order that only its
# operator knows. The maintainer scripts do the rest, because debhelper ignores the instances of a template unit.
override_dh_installsystemd:

# Debian 12 wants the units in /lib and the mount helpers in /sbin. Debian 13 wants them under /usr, and has this command.
execute_before_dh_installdeb:
	if command -v dh_movetousr >/dev/null; then dh_movetousr; fi

# Not `--with python3`, which would also change the scripts of picket-torture.
execute_after_dh_perl:
	dh_python3 --package=python3-picket

# The dynamic linker may prefer the libstdc++ of a newer GCC, which belongs to no package.
override_dh_shlibdeps:
	dh_shlibdeps -l/usr/lib/$(DEB_HOST_MULTIARCH)

# dwz cannot read clang's DWARF 5.
override_dh_dwz:

# The example must stay ready to compile, and the manual's links must keep working.
override_dh_compress:
	dh_compress --exclude=/example/ --exclude=/manual/ --exclude=copyright
