"""Tests which options the action's inputs become, and which commit it compares with.

`.ci/examples` runs the whole action with the real binary. The tests here that need it take HIGHWATER, or else
target/checked/highwater, and are skipped without either.
"""

import json
import os
import subprocess
from pathlib import Path

import pytest

SCRIPT = Path(__file__).resolve().with_name("action.sh")
BINARY = Path(os.environ.get("HIGHWATER", SCRIPT.parents[2] / "target/checked/highwater")).resolve()
# Prints its arguments, and the earlier version if that is a file.
MOCK = '#!/bin/sh\necho "called: $*"\n[ "$2" != --against ] || [ ! -f "$3" ] || echo "earlier: $(cat "$3")"\n'
AGAINST = {"AGAINST": "base", "MAX_FAULTS": "1"}

needs_binary = pytest.mark.skipif("HIGHWATER" not in os.environ and not BINARY.exists(), reason=f"{BINARY} is not built")


def sweep(
    folder: Path, inputs: dict[str, str], workspace: Path | None = None, binary: Path | None = None
) -> subprocess.CompletedProcess[str]:
    """Runs the step, by default with a binary that prints its arguments."""
    program = folder / "highwater/bin/highwater"
    program.parent.mkdir(parents=True)
    if binary:
        program.symlink_to(binary)
    else:
        program.write_text(MOCK)
        program.chmod(0o755)

    env = {"PATH": os.environ["PATH"], "RUNNER_TEMP": str(folder), "GITHUB_OUTPUT": str(folder / "outputs")}
    env |= {"SCENARIO": "orders.json", "SARIF": "out.sarif", "JUNIT": "out.xml", "PAGES": "pages"} | inputs
    cwd = workspace or folder
    return subprocess.run([SCRIPT, "sweep"], cwd=cwd, env=env, capture_output=True, text=True, check=False, timeout=60)


@pytest.mark.parametrize(
    ("inputs", "options"),
    [
        ({}, "--seeds 1..200 --budget 5m"),
        ({"MAX_FAULTS": "2", "FAIL_ON_LOSS": "true"}, "--fail-on-loss --max-faults 2 --budget 5m"),
        ({"MAX_FAULTS": "1", "SEEDS": "1..3", "BUDGET": "1h"}, "--max-faults 1 --seeds 1..3 --budget 1h"),
        ({"ARGS": "--max-faults=2"}, "--max-faults=2 --budget 5m"),
        ({"MAX_FAULTS": "2", "ARGS": "--merge a b"}, "--merge a b --max-faults 2"),
        ({"ARGS": "--merge a b"}, "--merge a b --seeds 1..200"),
    ],
)
def test_defaults_depend_on_the_kind_of_sweep(tmp_path: Path, inputs: dict[str, str], options: str) -> None:
    done = sweep(tmp_path, inputs)
    assert done.returncode == 0
    assert f"--html pages {options} -- orders.json\n" in done.stdout


@pytest.mark.parametrize(
    ("inputs", "message"),
    [
        ({"MAX_FAULTS": "two"}, "not a whole number"),
        ({"MAX_FAULTS": "2", "ARGS": "--max-faults 1"}, "not both"),
        ({"MAX_FAULTS": "2", "SCENARIO": "", "COMMAND": "python3 billing.py"}, "needs the input scenario"),
    ],
)
def test_a_wrong_max_faults_is_refused(tmp_path: Path, inputs: dict[str, str], message: str) -> None:
    done = sweep(tmp_path, inputs)
    assert done.returncode == 2
    assert message in done.stdout
    assert "called:" not in done.stdout


class Project:
    """A repository, and a job that clones it and runs the step with `against: base`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.origin = folder / "origin"
        self.workspace = folder / "workspace"
        self.origin.mkdir()
        git(self.origin, "init", "--initial-branch", "main")

    def commit(self, files: dict[str, str]) -> str:
        for name, text in files.items():
            (self.origin / name).parent.mkdir(parents=True, exist_ok=True)
            (self.origin / name).write_text(text)
        git(self.origin, "add", "--all")
        git(self.origin, "commit", "--allow-empty", "--message", "Change")
        return git(self.origin, "rev-parse", "HEAD")

    def check_out(self, *options: str) -> None:
        git(self.folder, "clone", *options, self.origin.as_uri(), "workspace")

    def run(
        self, name: str, event: object, inputs: dict[str, str] | None = None, binary: Path | None = None
    ) -> subprocess.CompletedProcess[str]:
        if not self.workspace.exists():
            self.check_out("--depth=1")
        (self.folder / "event.json").write_text(json.dumps(event))
        env = {"GITHUB_EVENT_NAME": name, "GITHUB_EVENT_PATH": str(self.folder / "event.json")}
        env["GITHUB_STEP_SUMMARY"] = str(self.folder / "summary.md")
        return sweep(self.folder, AGAINST | env | (inputs or {}), self.workspace, binary)


def git(folder: Path, *args: str) -> str:
    command = ["git", "-c", "user.name=test", "-c", "user.email=", *args]
    env = {"PATH": os.environ["PATH"]}
    return subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True, check=True).stdout.strip()


def pull_request(base: str, head: str) -> object:
    return {"pull_request": {"base": {"sha": base}, "head": {"sha": head}}}


def assert_refused(done: subprocess.CompletedProcess[str], message: str) -> None:
    assert done.returncode == 2
    assert message in done.stdout
    assert "called:" not in done.stdout


@pytest.fixture
def project(tmp_path: Path) -> Project:
    return Project(tmp_path)


@pytest.mark.parametrize(
    ("inputs", "message"),
    [
        ({"AGAINST": "main"}, "can only be base"),
        ({"MAX_FAULTS": ""}, "add the input max-faults"),
        ({"MAX_FAULTS": "", "SCENARIO": "", "COMMAND": "python3 billing.py"}, "against needs the input scenario"),
        ({"ARGS": "--against=old.json"}, "not both"),
        ({"ARGS": "--shard 1/2"}, "remove --shard"),
        ({"SCENARIO": "orders.json\n/scenarios/orders.json"}, "path from the repository's root"),
        ({"SCENARIO": "../orders.json"}, "path from the repository's root"),
        ({}, "needs a Git repository"),
    ],
)
def test_an_unusable_against_is_refused(tmp_path: Path, inputs: dict[str, str], message: str) -> None:
    assert_refused(sweep(tmp_path, AGAINST | inputs), message)


def test_a_repository_around_the_workspace_is_refused(project: Project) -> None:
    project.commit({"inner/orders.json": "old"})
    assert_refused(sweep(project.folder, AGAINST, project.origin / "inner"), "needs a Git repository")


@pytest.mark.parametrize("name", ["pull_request", "merge_group", "push"])
def test_the_events_base_is_fetched_and_compared(project: Project, name: str) -> None:
    base = project.commit({"orders.json": "old"})
    project.commit({"orders.json": "between"})
    head = project.commit({"orders.json": "new"})
    events = {"pull_request": pull_request(base, head), "merge_group": {"merge_group": {"base_sha": base}}}

    done = project.run(name, events.get(name, {"before": base}))
    assert done.returncode == 0
    assert f"Comparing with the commit {base}" in done.stdout
    assert "earlier: old\n" in done.stdout
    assert git(project.workspace, "status", "--porcelain") == ""
    assert not list(project.folder.glob("highwater/base.*"))


def test_a_merge_is_compared_with_the_commit_that_it_merges_into(project: Project) -> None:
    stale = project.commit({"orders.json": "stale"})
    git(project.origin, "switch", "--create", "change")
    head = project.commit({"other.json": "new"})
    git(project.origin, "switch", "main")
    project.commit({"orders.json": "tip"})
    git(project.origin, "merge", "--no-edit", "change")

    assert "earlier: tip\n" in project.run("pull_request", pull_request(stale, head)).stdout


def test_nothing_is_compared_by_default(project: Project) -> None:
    base = project.commit({"orders.json": "old"})
    done = project.run("pull_request", pull_request(base, project.commit({})), {"AGAINST": ""})
    assert "called: sweep --github" in done.stdout
    assert "::notice" not in done.stdout


@pytest.mark.parametrize(("name", "event"), [("schedule", {}), ("push", {"before": "0" * 40})])
def test_an_event_without_a_base_gets_a_notice(project: Project, name: str, event: object) -> None:
    project.commit({"orders.json": "new"})
    done = project.run(name, event)
    assert done.returncode == 0
    assert f"::notice title=Highwater::This event ({name}) has no earlier commit" in done.stdout
    assert "called: sweep --github" in done.stdout


def test_each_line_has_its_own_earlier_version(project: Project) -> None:
    odd = "my orders/$(echo a) *.json"
    base = project.commit({odd: "old"})
    project.commit({odd: "new", "added.json": "new"})

    compared, added = project.run("push", {"before": base}, {"SCENARIO": f"{odd}\nadded.json"}).stdout.split("== added.json")
    assert "earlier: old\n" in compared
    assert "::notice title=Highwater::added.json is not in the base commit" in added
    assert "called: sweep --github" in added


def test_the_base_has_files_that_an_archive_or_a_sparse_checkout_lacks(project: Project) -> None:
    base = project.commit({"deploy/orders.json": "old", ".gitattributes": "deploy export-ignore"})
    project.commit({})
    git(project.origin, "config", "uploadpack.allowFilter", "true")
    project.check_out("--depth=1", "--sparse", "--filter=blob:none")

    assert "earlier: old\n" in project.run("push", {"before": base}, {"SCENARIO": "deploy/orders.json"}).stdout


def test_a_complete_clone_stays_complete(project: Project) -> None:
    project.commit({"orders.json": "new"})
    project.check_out()
    base = project.commit({"orders.json": "old"})

    assert "earlier: old\n" in project.run("push", {"before": base}).stdout
    assert git(project.workspace, "rev-parse", "--is-shallow-repository") == "false"


def test_a_base_in_the_clone_needs_no_fetch(project: Project) -> None:
    project.commit({})
    base = project.commit({"orders.json": "old"})
    project.commit({"orders.json": "new"})
    project.check_out("--depth=2")
    git(project.workspace, "remote", "remove", "origin")

    assert "earlier: old\n" in project.run("push", {"before": base}).stdout


@pytest.mark.parametrize(("base", "message"), [("a" * 40, "cannot be fetched"), ("main", "not the hash of a commit")])
def test_a_base_that_cannot_be_fetched_is_an_error(project: Project, base: str, message: str) -> None:
    head = project.commit({"orders.json": "new"})
    assert_refused(project.run("pull_request", pull_request(base, head)), message)


def test_the_base_is_not_compared_with_itself(project: Project) -> None:
    base = project.commit({"orders.json": "old"})
    assert_refused(project.run("pull_request_target", pull_request(base, "a" * 40)), "check out the change")


def cluster(replicas: int) -> dict[str, str]:
    topic = {"name": "orders", "partitions": 1, "replication_factor": replicas}
    return {"cluster.json": json.dumps({"cluster": {"brokers": 3, "controllers": 3}, "topics": [topic]})}


def orders(name: str = "orders") -> dict[str, str]:
    shop = {"producer": {"topic": "orders", "rate": "2/s"}}
    scenario = {"cluster_from": "../cluster.json", "clients": {"shop": shop}, "steps": [{"wait": "2s"}]}
    return {f"scenarios/{name}.json": json.dumps(scenario)}


@needs_binary
@pytest.mark.parametrize("scenario", ["scenarios", "scenarios/orders.json"])
@pytest.mark.parametrize(("replicas", "code"), [(1, 0), (3, 1)])
def test_one_replica_fails_only_if_the_base_had_more(project: Project, scenario: str, replicas: int, code: int) -> None:
    base = project.commit(cluster(replicas) | orders())
    head = project.commit(cluster(1))

    done = project.run("pull_request", pull_request(base, head), {"SCENARIO": scenario, "ARGS": "--faults kill"}, BINARY)
    assert done.returncode == code
    assert ("::error file=" in done.stdout) == (code != 0)
    assert "regression" in (project.folder / "summary.md").read_text()


@needs_binary
@pytest.mark.parametrize(
    "earlier",
    [{"scenarios/orders.json": "{"}, {"scenarios/README.md": "To do"}, orders("renamed")],
    ids=["invalid", "no scenario", "other names"],
)
def test_a_base_that_highwater_refuses_gets_a_notice(project: Project, earlier: dict[str, str]) -> None:
    base = project.commit(cluster(3) | earlier)
    git(project.origin, "rm", "-r", "scenarios")
    head = project.commit(orders())

    done = project.run("pull_request", pull_request(base, head), {"SCENARIO": "scenarios", "ARGS": "--faults kill"}, BINARY)
    assert done.returncode == 0
    assert "::notice title=Highwater::scenarios cannot be compared" in done.stdout
    assert "::error" not in done.stdout
    assert "earlier version" in done.stderr
    assert "earlier version" not in (project.folder / "summary.md").read_text()


@needs_binary
def test_an_invalid_change_is_not_blamed_on_the_base(project: Project) -> None:
    base = project.commit(cluster(3) | orders())
    head = project.commit({"scenarios/orders.json": "{"})

    done = project.run("pull_request", pull_request(base, head), {"SCENARIO": "scenarios", "ARGS": "--faults kill"}, BINARY)
    assert done.returncode == 2
    assert "::error file=scenarios/orders.json" in done.stdout
    assert "::notice" not in done.stdout
