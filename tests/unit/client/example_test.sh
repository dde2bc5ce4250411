#!/bin/bash
# Installs the client library into an empty prefix, builds the example against it as a user would, and runs
# it: with no master named, and against a cluster of real processes.
#   example_test.sh BUILD_DIR COMPILER CXX_FLAGS PICKET_COMMAND
set -euo pipefail
build=$1 compiler=$2 flags=$3 picket=$4

work=$(mktemp -d)
finish() {
  "$picket" dev down --dir "$work/cluster" >/dev/null 2>&1 || true
  rm -rf "$work"
}
trap finish EXIT
unset PICKET_MASTER PICKET_CONFIG
export HOME=$work

echo "== install"
cmake --install "$build" --prefix "$work/prefix" --component client >/dev/null
echo "== build the example"
example=$work/prefix/share/doc/picket/example
cmake -S "$example" -B "$work/build" -G Ninja -DCMAKE_CXX_COMPILER="$compiler" -DCMAKE_CXX_FLAGS="$flags" \
  -DCMAKE_PREFIX_PATH="$work/prefix" >/dev/null
cmake --build "$work/build"

programs=("$work/build/hello")

# An archive built with clang's sanitizers needs clang's run-time libraries.
if [[ -z "$flags" ]]; then
  echo "== build it with g++, through find_package and through pkg-config"
  cmake -S "$example" -B "$work/gcc" -G Ninja -DCMAKE_CXX_COMPILER=g++ -DCMAKE_PREFIX_PATH="$work/prefix" >/dev/null
  cmake --build "$work/gcc"
  PKG_CONFIG_PATH=$(dirname "$(find "$work/prefix" -name picket.pc)")${PKG_CONFIG_PATH:+:$PKG_CONFIG_PATH}
  export PKG_CONFIG_PATH
  read -ra options < <(pkg-config --cflags --libs picket)
  read -ra link_options <<<"${LDFLAGS:-}"
  g++ -std=c++23 -Wall -Wextra -Wno-missing-field-initializers -Werror "$example/hello.cc" "${options[@]}" "${link_options[@]}" -o "$work/hello"
  programs+=("$work/gcc/hello" "$work/hello")
  [[ "$("$picket" version)" == "picket $(pkg-config --modversion picket)" ]]
fi

echo "== run it with no master named"
if "$work/build/hello" 2>"$work/error"; then
  echo "it succeeded without a master" >&2
  exit 1
fi
grep -q "no master is named" "$work/error"

echo "== run it against a cluster"
"$picket" dev up --dir "$work/cluster" --chunkservers 3
export PICKET_CONFIG=$work/cluster/client.toml
for program in "${programs[@]}"; do
  "$program" | tee "$work/output"
  grep -q "1000 lines, 1 chunk(s) with 3 replicas each" "$work/output"
done
"$picket" cat /hello/world.txt | tail -1 | grep -q "hello, line 1000"
echo "== done"
