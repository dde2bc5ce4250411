"""A volume starts at the second site, and comes back."""

from harness import EXIT_CONFLICT, Cluster, main
from mount.volume_case import EXIT_FENCED, VolumeTest

FILL = "echo first >f && ln f hard && ln -s f soft && mkfifo pipe && mkdir -p d/e && install -m 4755 f d/e/program"
SHOW = "find . -printf '%p %y %m %n %U %G %l\\n' | sort && cat f"


class MirroredVolume(VolumeTest):
    second: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.second = cls._make("second", cls.addClassCleanup)

    def on(self, site: Cluster, script: str) -> str:
        return str(site.ok("volume", "run", self.name, "--", "sh", "-c", f'cd "$PICKET_VOLUME" && {script}').out)

    def sizes(self, site: Cluster) -> tuple[int, int]:
        volume, = site.ok("volume", "ls", self.name, "--json").json["volumes"]
        return volume["size"], volume["used"]

    def there_and_back(self, top: str) -> None:
        first, second = self.cluster, self.second
        here, there = (f"picket://{site.status()['master']}{top}" for site in (first, second))
        self.create(size="64MiB")
        first.ok("chmod", "750", f"/volumes/{self.name}")
        content = self.on(first, f"{FILL} && {SHOW}")
        first.ok("volume", "grant", self.name, "--to=node", "--id=pod")
        self.assertIn("not carried: the volume's grants", first.ok("mirror", here, there).err)
        modes = second.ok("stat", "%a", f"/volumes/{self.name}", f"{self.stored}/d/e/program").out
        self.assertEqual((modes, " 4755 " in content), ("750\n755\n", True))
        self.assertNotEqual(second.run("volume", "ls", self.name).code, 0)
        self.assertIn(f"picket mirror promote {top}'", second.run("volume", "run", self.name, "--", "true").err)

        second.ok("mirror", "promote", top)
        self.assertEqual(self.on(second, SHOW), content)
        self.assertEqual(self.sizes(second), self.sizes(first))
        second.run("touch", f"{self.stored}/outside", code=EXIT_FENCED)
        content = self.on(second, f"echo second >>f && rm soft && mv d moved && {SHOW}")

        self.assertIn("--force", first.run("mirror", "demote", top, code=EXIT_CONFLICT).err)
        first.ok("mirror", "demote", "--force", top)
        first.ok("mirror", "--overwrite", there, here)
        second.ok("mirror", "demote", top)
        first.ok("mirror", there, here)
        first.ok("mirror", "promote", top)
        self.assertEqual(self.on(first, SHOW), content)
        self.assertNotEqual(second.run("volume", "ls", self.name).code, 0)
        content = self.on(first, f"echo third >>f && {SHOW}")
        first.ok("mirror", here, there)
        second.ok("mirror", "promote", top)
        self.assertEqual(self.on(second, SHOW), content)
        self.assertEqual(self.sizes(second), self.sizes(first))

    def test_its_directory(self) -> None:
        self.there_and_back(f"/volumes/{self.name}")

    def test_its_data(self) -> None:
        self.there_and_back(self.stored)


if __name__ == "__main__":
    main()
