"""Tests that every suite belongs to a tier of checks.sh, and tests the runner with small tables of its own."""

import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path, PurePosixPath

import pytest

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent

# What looks like a suite and belongs to no tier, with the reason.
EXEMPT = {
    ".ci/run": "is the runner",
    "fleet/test_loopback.py": "starts Ray, which asks the metadata addresses of clouds",
    "tests/interop/bench": "prints the figures of docs/performance.md, which need an idle machine",
    "tests/interop/certificates": "asks only Apache Kafka, so its answers change only with that release",
    "tests/interop/kafka-bugs": "runs only Apache Kafka, so its results change only with that release",
    "tests/judge_of_plans/plans-and-chaos": "measures a table of docs/reference/mutants.md",
}


def suites(listing: str) -> list[str]:
    """Returns the scripts, files of tests and separate workspaces in the output of `git ls-files --stage`."""
    found = []
    for line in listing.splitlines():
        path = PurePosixPath(line.split("\t")[1])
        is_script = line.startswith("100755") and (path.parts[0] in ("tests", ".ci") or path.name.startswith("check"))
        is_pytest = path.match("test_*.py")
        is_workspace = path.name == "Cargo.toml" and len(path.parts) > 1 and "\n[workspace]" in (ROOT / path).read_text()
        if is_script or is_pytest or is_workspace:
            found.append(str(path))
    return found


def code_of(path: Path) -> str:
    return re.sub(r'(?m)^\s*#.*$|(?s:""".*?""")', "", path.read_text("utf-8"))


def reached_code() -> str:
    """Returns the commands of the table, and the scripts of .ci that they call."""
    code = code_of(HERE / "checks.sh").replace("cd page && ", "page/").replace("node check", " page/check")
    scripts = set(re.findall(r"\.ci/[\w-]+(?![\w.-])", code))
    return "\n".join([code, *(code_of(ROOT / script) for script in sorted(scripts))])


def scripts_in(folder: Path) -> list[Path]:
    return [path for path in folder.iterdir() if path.is_file() and os.access(path, os.X_OK)]


def is_run(suite: str, code: str) -> bool:
    path = PurePosixPath(suite)
    words = set(re.findall(r"[\w./-]+", code.replace("$PWD/", "")))
    if path.name == "Cargo.toml":
        has_script = any(str(script.relative_to(ROOT)) in words for script in scripts_in(ROOT / path.parent))
        return has_script or re.search(rf"cargo test .*--manifest-path {suite}", code) is not None
    if not path.match("test_*.py"):
        return suite in words

    pytest_folders = {folder for line in code.splitlines() if "pytest " in line for folder in line.strip('"').split()}
    runners = {f"{path.parent}/run", *(["tests/interop/fixtures"] if path.parent.name == "wheel" else [])}
    return suite in words or str(path.parent) in pytest_folders or bool(runners & words)


def test_every_suite_belongs_to_a_tier() -> None:
    found = suites(subprocess.check_output(["git", "ls-files", "--stage"], cwd=ROOT, text=True))
    code = reached_code()

    not_run = {suite for suite in found if not is_run(suite, code)}
    assert not_run - EXEMPT.keys() == set(), "add a check for each of these to .ci/checks.sh"
    assert EXEMPT.keys() - not_run == set(), "these need no exemption"


@pytest.mark.parametrize(
    "line",
    ["100755 0 0\ttests/interop/new", "100644 0 0\ttools/new/test_new.py", "100755 0 0\tpage/check-new", "100755 0 0\t.ci/new"],
)
def test_a_new_suite_is_noticed(line: str) -> None:
    (suite,) = suites(line)
    assert not is_run(suite, reached_code())


def test_every_fuzz_target_is_built() -> None:
    manifest = (ROOT / "tests/fuzz/Cargo.toml").read_text()
    sources = {f"fuzz_targets/{path.name}" for path in (ROOT / "tests/fuzz/fuzz_targets").glob("*.rs")}
    assert set(re.findall(r"fuzz_targets/\w+\.rs", manifest)) == sources


def test_quick_needs_only_rust() -> None:
    rows = subprocess.check_output([HERE / "run", "--list", "quick"], text=True).splitlines()[1:]
    assert {tool for row in rows for tool in row.split()[3:]} == {"rustfmt", "clippy"}


class Runner:
    """A copy of the runner with another table, and an installer that knows only the tool `hammer`."""

    def __init__(self, folder: Path, table: str) -> None:
        self.folder = folder
        self.path = folder / ".ci/run"
        self.path.parent.mkdir()
        shutil.copy(HERE / "run", self.path)
        (folder / ".ci/checks.sh").write_text(table)
        (folder / ".ci/install").write_text('#!/bin/sh\necho "$1" >>installed\necho "no $1"\n[ "$1" = hammer ]\n')
        (folder / ".ci/install").chmod(0o755)

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([self.path, *words], capture_output=True, text=True, check=False, timeout=60)

    def results(self, *words: str) -> dict[str, str]:
        return results_in(self.run(*words).stdout)


def results_in(output: str) -> dict[str, str]:
    return dict(re.findall(r"(?m)^(\S+) +\d+ +\d+  (.*)$", output))


TIERS = """
job quick first
check a 1 "" true
job merge second
check b 1 "" true
check c 1 "" true
job merge third background
check d 1 "" true
job nightly second
check e 1 "" true
"""


def test_all_failures_are_reported(tmp_path: Path) -> None:
    table = """
    job merge front
    check first 1 "" "echo why; false; echo goes on"
    check second 1 "" "echo '3 passed in 1 s'"
    check slow 0.005 "" "sleep 50"
    job merge back background
    check third 1 "" "exit 7"
    """
    done = Runner(tmp_path, table).run()

    assert done.returncode == 1
    assert results_in(done.stdout) == {
        "first": "FAILED: exit code 1",
        "second": "ok",
        "slow": "FAILED: took more than 0.005 minutes",
        "third": "FAILED: exit code 7",
    }
    assert (tmp_path / "target/ci/first.log").read_text() == "why\n"
    assert "\nwhy\n" in done.stdout
    assert done.stdout.endswith(".ci/run first slow third\nchecks: 1 passed, 3 failed\n")


@pytest.mark.parametrize(
    ("words", "names"),
    [([], "abcd"), (["quick"], "a"), (["nightly"], "e"), (["merge/second"], "bc"), (["e", "b", "e"], "be")],
)
def test_names_jobs_and_tiers_select_checks(tmp_path: Path, words: list[str], names: str) -> None:
    done = Runner(tmp_path, TIERS).run(*words)
    assert (done.returncode, results_in(done.stdout)) == (0, dict.fromkeys(names, "ok"))


def test_the_jobs_of_a_tier_are_json(tmp_path: Path) -> None:
    assert json.loads(Runner(tmp_path, TIERS).run("--jobs", "merge").stdout) == ["quick/first", "merge/second", "merge/third"]


def test_a_job_can_be_continued_in_the_other_lane(tmp_path: Path) -> None:
    runner = Runner(tmp_path, TIERS + 'job merge second background\ncheck f 1 "" true')
    assert json.loads(runner.run("--jobs", "merge").stdout) == ["quick/first", "merge/second", "merge/third"]
    assert runner.results("merge/second") == dict.fromkeys("bcf", "ok")


def test_a_check_in_the_background_has_a_longer_limit(tmp_path: Path) -> None:
    """124 is the exit code of `timeout`."""
    table = 'job merge front\ncheck a 2 "" "exit 124"\njob merge back background\ncheck b 2 "" "exit 124"'
    assert Runner(tmp_path, table).results() == {
        "a": "FAILED: took more than 2 minutes",
        "b": "FAILED: took more than 10 minutes",
    }


@pytest.mark.parametrize(
    ("table", "words", "message"),
    [
        (TIERS, ["a", "typo"], '"typo" is no check'),
        (TIERS, [""], '"" is no check'),
        (TIERS + 'check a 1 "" true', [], "used twice"),
        (TIERS + "check f 1 true", [], "must have a name"),
        ("job weekly first", [], "unknown tier"),
    ],
)
def test_mistakes_are_refused_before_anything_runs(tmp_path: Path, table: str, words: list[str], message: str) -> None:
    done = Runner(tmp_path, table).run(*words)
    assert (done.returncode, done.stdout) == (2, "")
    assert message in done.stderr


def test_a_tool_is_prepared_once_and_fails_only_its_checks(tmp_path: Path) -> None:
    table = """
    build binary 1 hammer "echo binary >>installed"
    build broken 1 "" false
    job merge front
    check a 1 "binary hammer" true
    check b 1 saw true
    check c 1 broken true
    job merge back background
    check d 1 binary true
    check e 1 saw true
    """
    results = Runner(tmp_path, table).results()

    assert [results[name] for name in "abcde"] == ["ok", "FAILED: needs saw", "FAILED: needs broken", "ok", "FAILED: needs saw"]
    assert sorted((tmp_path / "installed").read_text().split()) == ["binary", "hammer", "saw"]


def test_a_check_can_be_interrupted(tmp_path: Path) -> None:
    """Bash starts background commands with SIGINT ignored, unless it has job control."""
    table = """job merge front\ncheck a 1 "" "python3 -c 'import signal; assert signal.getsignal(2) != signal.SIG_IGN'" """
    assert Runner(tmp_path, table).results() == {"a": "ok"}


def test_an_interrupt_ends_the_running_checks(tmp_path: Path) -> None:
    runner = Runner(tmp_path, 'job merge front\ncheck a 1 "" "sleep 600 >pipe"\ncheck b 1 "" "touch late"')
    os.mkfifo(tmp_path / "pipe")

    with subprocess.Popen([runner.path], stdout=subprocess.DEVNULL) as process, (tmp_path / "pipe").open() as pipe:
        process.send_signal(signal.SIGINT)
        assert process.wait(30) == 130
        # This returns only when the check has closed its end.
        assert pipe.read() == ""
    assert not (tmp_path / "late").exists()
