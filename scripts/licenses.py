"""Prints the licences of the crates in the release binary, for the file THIRD-PARTY-LICENSES."""

import json
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
LICENSE_FILE = re.compile(r"(LICEN[CS]E|COPYING|COPYRIGHT|NOTICE|UNLICENSE)(?!.*\.(rs|toml)$)", re.IGNORECASE)
INTRODUCTION = """\
The kedge binary contains the following Rust crates, unchanged. The source code of each is available from
https://crates.io/crates/NAME/VERSION. It also contains the Rust standard library (MIT OR Apache-2.0), LLVM's libunwind
(Apache-2.0 WITH LLVM-exception) and Zig's compiler runtime (MIT, Copyright (c) Zig contributors).
"""

Crate = dict[str, Any]


def output_of(command: str) -> str:
    return subprocess.check_output(command.split(), cwd=ROOT, encoding="utf-8")


def read(file: Path) -> str:
    return file.read_text(encoding="utf-8").strip("\n")


def name_of(crate: Crate) -> str:
    return f"{crate['name']} v{crate['version']}"


def linked_crates() -> list[Crate]:
    """Only `cargo tree` resolves features as a build does, and only `cargo metadata` says where a crate's files are."""
    tree = output_of("cargo tree --locked -p kedge-server -F kerberos --edges normal,no-proc-macro --prefix none")
    names = {" ".join(line.split()[:2]) for line in tree.splitlines()}
    metadata = json.loads(output_of("cargo metadata --locked --all-features --format-version 1"))
    return sorted((it for it in metadata["packages"] if it["source"] and name_of(it) in names), key=name_of)


def copyright_of(crate: Crate) -> str:
    """Names its authors. If its manifest has none, these are the notices in its source files."""
    if crate["authors"]:
        return f"Copyright (c) {', '.join(crate['authors'])}"
    sources = Path(crate["manifest_path"]).parent.glob("src/**/*.rs")
    return "\n".join(sorted({line for file in sources for line in read(file).splitlines() if line.startswith("Copyright")}))


def license_texts(crate: Crate) -> list[str]:
    """Includes those of the C libraries that the crate bundles. A crate without such a file gets the standard text."""
    paths = Path(crate["manifest_path"]).parent.rglob("*")
    files = sorted(path for path in paths if LICENSE_FILE.match(path.name) and path.is_file())
    if files:
        return [read(file) for file in files]
    choices = re.split(r" OR |/", crate["license"])
    if "Apache-2.0" in choices:
        return [read(ROOT / "LICENSE")]
    if "MIT" in choices and (notice := copyright_of(crate)):
        return [f"{notice}\n\n{read(ROOT / 'scripts/lib/MIT.txt')}"]
    sys.exit(f"{name_of(crate)} has no file with the text of its licence, {crate['license']}")


def main() -> None:
    lines = [INTRODUCTION]
    crates_by_text: dict[str, set[str]] = defaultdict(set)
    for crate in linked_crates():
        lines.append(f"{name_of(crate)}: {crate['license']}")
        for text in license_texts(crate):
            crates_by_text[text].add(name_of(crate))
    for text, names in crates_by_text.items():
        lines += ["", "=" * 80, *sorted(names), "=" * 80, "", text]
    sys.stdout.buffer.write("\n".join([*lines, ""]).encode())


if __name__ == "__main__":
    main()
