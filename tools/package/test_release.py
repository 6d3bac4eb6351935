"""Tests of tools/package/release in a small repository with mocks of `gh` and Wine, and of the platforms of packages."""

import os
import runpy
import shutil
import subprocess
import zipfile
from collections.abc import Iterable
from pathlib import Path

import pytest

HERE = Path(__file__).resolve().parent
PLATFORMS = ("aarch64-linux", "aarch64-macos", "x86_64-linux", "x86_64-macos", "x86_64-windows")
# A DOS header that points to a PE signature. The machine follows.
PE_HEADER = b"MZ".ljust(60, b"\0") + b"\x40\0\0\0PE\0\0"
WINDOWS_BINARY = PE_HEADER + b"\x64\x86"
WINDOWS_WHEEL = Path("windows/highwater-1.2.3-py3-none-win_amd64.whl")
WINDOWS_ZIP = Path("windows/highwater-1.2.3-x86_64-windows.zip")
MOCK_WINE = """
grep -q ^MZ "$1" || exit 1
case $2 in
  --version) echo highwater 1.2.3 ;;
  completions) echo "$3" ;;
  run) echo '{"digest":"b3aa"}' ;;
  page) echo '<script type="application/x-highwater-module">' >page.html ;;
esac
"""


@pytest.fixture(autouse=True)
def checkout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    shutil.copytree(HERE, "tools/package")
    Path("Cargo.toml").write_text('[workspace.package]\nversion = "1.2.3"\n')
    Path("CHANGELOG.md").write_text("## 1.2.3 (2026-01-01)\nSee [faults](docs/faults.md).\n## 1.2.2\nOlder.\n")
    mock("gh", 'printf "%s\\n" "$@" >arguments\ncat >notes')
    subprocess.run(["git", "init", "-q"], check=True)
    subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=", "commit", "--allow-empty", "-qm", "Test"], check=True)
    Path("out").mkdir()
    for platform in PLATFORMS:
        Path(f"out/highwater-{platform}.tar.gz").write_text(platform)
        Path(f"out/{platform}.checked").write_text(f"highwater-{platform}.tar.gz  12 bytes  b3aa\n")


@pytest.fixture
def windows_packages(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("WINDOWS_PYTHON", raising=False)
    shutil.copytree(HERE.parent / "python", "tools/python")
    Path("highwater").mkdir()
    for name in ("README.md", "LICENSE-APACHE", "LICENSE-MIT", "NOTICE", "highwater/Cargo.toml"):
        shutil.copy(HERE.parents[1] / name, name)

    Path("built.exe").write_bytes(WINDOWS_BINARY)
    mock("tools/package/static", "echo built.exe")
    mock("tools/package/licences", 'echo "$1"')
    mock(".ci/wine", MOCK_WINE)
    assert release("windows", "windows") == ""


def mock(name: str, script: str) -> None:
    path = Path(name)
    path.parent.mkdir(exist_ok=True)
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)


def run(script: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([f"tools/package/{script}", *arguments], capture_output=True, text=True, check=False)


def release(*arguments: str) -> str:
    """Returns the error of a step, or nothing if it succeeds."""
    done = run("release", *arguments)
    assert (done.returncode != 0) == bool(done.stderr), done
    return done.stderr


def test_the_tag_is_the_version_of_a_finished_changelog() -> None:
    assert release("check-tag", "v1.2.3") == ""
    assert "must be v1.2.3" in release("check-tag", "v1.2.30")
    Path("CHANGELOG.md").write_text("## 1.2.3 (unreleased)\n")
    assert "with the date" in release("check-tag", "v1.2.3")


def published() -> list[str]:
    """Publishes a release, and returns the names of its files."""
    assert release("checksums", "out") == ""
    assert release("publish", "out") == ""
    return sorted(Path(line).name for line in Path("arguments").read_text().splitlines() if line.startswith("/"))


def files_of(platforms: Iterable[str]) -> list[str]:
    return sorted([*(f"highwater-{platform}.tar.gz" for platform in platforms), "COMMIT", "SHA256SUMS"])


def test_both_linux_platforms_are_present_and_agree() -> None:
    Path("out/aarch64-linux.checked").write_text("highwater-aarch64-linux.tar.gz  12 bytes  b3bb\n")
    assert "different runs" in release("checksums", "out")
    Path("out/highwater-aarch64-linux.tar.gz").unlink()
    assert "is not in" in release("checksums", "out")
    Path("out/aarch64-linux.checked").unlink()
    assert "no tested packages for aarch64-linux" in release("checksums", "out")
    assert "does not match" in release("publish", "out")


def test_linux_is_published_without_the_platforms_that_failed() -> None:
    Path("out/x86_64-macos.checked").write_text("highwater-x86_64-macos.tar.gz  12 bytes  b3bb\n")
    Path("out/highwater-aarch64-macos.tar.gz").unlink()
    Path("out/x86_64-windows.checked").unlink()

    assert "without x86_64-macos: one seed gives different runs" in run("release", "checksums", "out").stdout
    assert published() == files_of(["aarch64-linux", "x86_64-linux"])
    assert Path("notes").read_text().endswith("has no packages for x86_64-macos, aarch64-macos, x86_64-windows.\n")


def test_a_release_has_packages_checksums_and_its_own_notes() -> None:
    assert published() == files_of(PLATFORMS)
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


@pytest.mark.parametrize("binary", [b"MZ", PE_HEADER + b"\x4c\x01", PE_HEADER + b"\x64\xaa"], ids=["cut", "x86", "arm64"])
def test_other_windows_binaries_are_refused(binary: bytes) -> None:
    Path("other.exe").write_bytes(binary)
    assert "a Windows binary for x86-64" in run("build", "other.exe", "out").stderr


@pytest.mark.usefixtures("windows_packages")
def test_windows_gets_a_zip_file_and_a_wheel() -> None:
    assert sorted(Path("windows").iterdir()) == [WINDOWS_WHEEL, WINDOWS_ZIP]
    with zipfile.ZipFile(WINDOWS_WHEEL) as wheel:
        assert wheel.read("highwater-1.2.3.data/scripts/highwater.exe") == WINDOWS_BINARY
    with zipfile.ZipFile(WINDOWS_ZIP) as archive:
        assert archive.read("highwater.exe") == WINDOWS_BINARY
        assert archive.read("completions/highwater.ps1") == b"powershell\n"
        assert archive.read("THIRD-PARTY.txt") == b"x86_64-pc-windows-gnu\n"


@pytest.mark.usefixtures("windows_packages")
def test_both_windows_packages_must_give_the_digest() -> None:
    checked = run("check", "windows", "b3aa")
    assert (checked.returncode, checked.stdout.count("b3aa")) == (0, 2), checked
    assert "the digest is not b3bb" in run("check", "windows", "b3bb").stderr
    WINDOWS_ZIP.unlink()
    assert "has no *.zip" in run("check", "windows").stderr


@pytest.mark.usefixtures("windows_packages")
def test_a_release_needs_a_check_on_windows_itself() -> None:
    assert "tests on Windows" in release("check", "windows")
    Path("out/x86_64-windows.checked").unlink()
    assert "highwater-x86_64-windows.tar.gz" not in published()


def test_git_bash_is_recognised_as_windows() -> None:
    mock("uname", 'if [ "$1" = -m ]; then echo x86_64; else echo MINGW64_NT-10.0-26100; fi')
    refused = run("action.sh", "prepare")
    assert refused.returncode == 2
    assert "does not support Windows runners" in refused.stdout

    mock("tools/package/check", "echo results")
    assert release("check", "out") == ""
    assert Path("out/x86_64-windows.checked").read_text() == "results\n"
