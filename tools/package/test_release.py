"""Tests of tools/package/release in a small repository with a mock of `gh`, and of the platforms of packages."""

import os
import runpy
import shutil
import subprocess
from pathlib import Path

import pytest

HERE = Path(__file__).resolve().parent
PLATFORMS = ("aarch64-linux", "aarch64-macos", "x86_64-linux", "x86_64-macos")


@pytest.fixture(autouse=True)
def checkout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    shutil.copytree(HERE, "tools/package")
    Path("Cargo.toml").write_text('version = "1.2.3"\n')
    Path("CHANGELOG.md").write_text("## 1.2.3 (2026-01-01)\nSee [faults](docs/faults.md).\n## 1.2.2\nOlder.\n")
    Path("gh").write_text('#!/bin/sh\nprintf "%s\\n" "$@" >arguments\ncat >notes\n')
    Path("gh").chmod(0o755)
    subprocess.run(["git", "init", "-q"], check=True)
    subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=", "commit", "--allow-empty", "-qm", "Test"], check=True)
    Path("out").mkdir()
    for platform in PLATFORMS:
        Path(f"out/highwater-{platform}.tar.gz").write_text(platform)
        Path(f"out/{platform}.checked").write_text(f"highwater-{platform}.tar.gz  12 bytes  b3aa\n")


def release(*arguments: str) -> str:
    """Returns the error of a step, or nothing if it succeeds."""
    done = subprocess.run(["tools/package/release", *arguments], capture_output=True, text=True, check=False)
    assert (done.returncode != 0) == bool(done.stderr), done
    return done.stderr


def test_the_tag_is_the_version_of_a_finished_changelog() -> None:
    assert release("check-tag", "v1.2.3") == ""
    assert "must be v1.2.3" in release("check-tag", "v1.2.30")
    Path("CHANGELOG.md").write_text("## 1.2.3 (unreleased)\n")
    assert "with the date" in release("check-tag", "v1.2.3")


def test_all_platforms_are_present_and_agree() -> None:
    Path("out/x86_64-macos.checked").write_text("highwater-x86_64-macos.tar.gz  12 bytes  b3bb\n")
    assert "different runs" in release("checksums", "out")
    Path("out/highwater-x86_64-macos.tar.gz").unlink()
    assert "is not in out" in release("checksums", "out")
    Path("out/x86_64-macos.checked").unlink()
    assert "no tested packages for x86_64-macos" in release("checksums", "out")


def test_a_release_has_packages_checksums_and_its_own_notes() -> None:
    assert release("checksums", "out") == ""
    assert release("publish", "out") == ""
    uploaded = [Path(line).name for line in Path("arguments").read_text().splitlines() if line.startswith("/")]
    assert uploaded == [*(f"highwater-{platform}.tar.gz" for platform in PLATFORMS), "COMMIT", "SHA256SUMS"]
    assert Path("notes").read_text() == "See faults.\n"
    Path("out/highwater-x86_64-linux.tar.gz").write_text("changed")
    assert "does not match" in release("publish", "out")


@pytest.mark.parametrize(
    ("header", "tag"),
    [
        ("cffaedfe0c000001", "macosx_11_0_arm64"),
        ("cffaedfe07000001", "macosx_11_0_x86_64"),
        ("7f454c460201010000000000000000000200b700", "manylinux_2_17_aarch64"),
    ],
)
def test_the_header_of_a_binary_decides_the_tag_of_its_wheel(header: str, tag: str) -> None:
    platform_of = runpy.run_path(str(HERE / "build"))["platform_of"]
    assert platform_of(bytes.fromhex(header).ljust(64, b"\0")).wheel_tags[0] == tag
