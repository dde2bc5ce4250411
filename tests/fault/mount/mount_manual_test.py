"""Runs the examples of docs/mount.md."""

import os
import pathlib

from harness import PICKET
from mount.mount_case import MountTest, main
from shown_output import blocks

PAGE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"], "docs/mount.md")


class Manual(MountTest):
    def test_the_examples_print_what_the_page_shows(self) -> None:
        lines = blocks(PAGE.read_text(), "console").splitlines()
        commands = [line.removeprefix("$ ") for line in lines if line.startswith("$ ")]
        self.assertIn("picket mount store", commands)
        store = self.mount_point()
        store.path = store.path.with_name("store")
        variables = {**self.cluster.environment, "PATH": f"{os.path.dirname(PICKET)}:{os.environ['PATH']}"}
        printed = self.command("sh", "-c", "\n".join(["exec 2>&1", *commands]), cwd=store.path.parent, env=variables)
        # On a busy machine, `picket` also says what it is waiting for.
        self.assertEqual([line for line in printed.splitlines() if "waiting" not in line],
                         [line for line in lines if not line.startswith("$ ")])


if __name__ == "__main__":
    main()
