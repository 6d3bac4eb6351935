#!/usr/bin/env python3
"""Tests the paths, files and command lines of ray_sweep.py. A mock of Ray runs the shards in the script's own process.

fleet/test_paths.py BINARY
"""

import importlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

HERE = pathlib.Path(__file__).resolve().parent
RAY = """
import types
names = "WorkerCrashedError NodeDiedError RaySystemError ObjectLostError OutOfMemoryError RayTaskError".split()
exceptions = types.SimpleNamespace(**{name: type(name, (Exception,), {}) for name in names})
init = shutdown = lambda **_: None
cluster_resources = dict
remote = lambda **_: lambda function: types.SimpleNamespace(remote=lambda *arguments: lambda: function(*arguments))
wait = lambda tasks, **_: (tasks[:1], tasks[1:])
get = lambda task: task()
put = lambda value: value
"""
SCENARIO = '{ "title": "One broker", "cluster": { "brokers": 1 }, "steps": [{ "wait": "1s" }] }'
WITH_VALUES = {
    "title": "Values from a file",
    "cluster": {"brokers": 1},
    "topics": [{"name": "orders", "partitions": 1, "replicas": 1}],
    "clients": {"shop": {"producer": {"topic": "orders", "rate": "5/s", "value": {"file": "data/values.txt"}}}},
    "steps": [{"wait": "1s"}],
}
# Stands in for `highwater test`: a shard runs the program and notes how it was called, and the merge prints these notes.
FAKE = """
import json, os, subprocess, sys
words = sys.argv[1:]
end = words.index("--")
if "--merge" in words:
    parts = [json.load(open(file)) for file in words[words.index("--merge") + 1 : end]]
    open("billing-seed-1.json", "w").close()
    print(json.dumps({"words": words, "parts": parts}))
    sys.exit(3)
note = {"words": words, "cwd": os.getcwd(), "printed": subprocess.check_output(words[end + 1 :], text=True)}
json.dump(note, open(words[words.index("--jsonl") + 1], "w"))
sys.exit(7)
"""


class Place:
    """A current directory, a directory for temporary files, and the mock."""

    def __init__(self, root: pathlib.Path, binary: pathlib.Path) -> None:
        self.root, self.binary = root, binary
        self.cwd, self.temporary = root / "a" / "b", root / "x" / "y" / "tmp"
        self.cwd.mkdir(parents=True)
        self.temporary.mkdir(parents=True)
        (root / "ray.py").write_text(RAY)

    def write(self, name: str, text: str, mode: int = 0o644) -> None:
        (self.cwd / name).parent.mkdir(parents=True, exist_ok=True)
        (self.cwd / name).write_text(text)
        (self.cwd / name).chmod(mode)

    def run(self, *command: str | pathlib.Path) -> subprocess.CompletedProcess[str]:
        env = {**os.environ, "PYTHONPATH": str(self.root), "TMPDIR": str(self.temporary)}
        return subprocess.run(command, cwd=self.cwd, env=env, capture_output=True, text=True, timeout=120, check=False)

    def fleet(self, *words: str) -> subprocess.CompletedProcess[str]:
        options = ["--shards", "2", "--json", "--highwater", str(self.binary), "--work-dir", str(self.root / "work")]
        return self.run(sys.executable, HERE / "ray_sweep.py", *options, *words)

    def refuses(self, message: str, *words: str) -> None:
        done = self.fleet(*words)
        assert done.returncode == 2 and message in done.stderr, done.stderr

    def sweeps_as_one_machine(self, scenario: str, *words: str) -> str:
        serial = self.run(self.binary, "sweep", scenario, "--seeds", "1..2", "--json")
        done = self.fleet(scenario, "--seeds", "1..2", *words)
        assert done.returncode == serial.returncode == 0, f"{scenario}: {done.stderr}{serial.stderr}"
        assert json.loads(done.stdout)["digest"] == json.loads(serial.stdout)["digest"], scenario
        return done.stderr


def relative_and_absolute_paths_leave_no_file_behind(place: Place) -> None:
    root = place.root
    (root / "one.json").write_text(SCENARIO)
    (root / "highwater").symlink_to(place.binary)
    for number, scenario in enumerate(("../../one.json", "../b/../../one.json", f"{root}/one.json", f"/..{root}/one.json")):
        place.sweeps_as_one_machine(scenario, "--highwater", "../../highwater", "--out", f"out-{number}")
        left = sorted((root / "x").rglob("*"))
        assert left == [place.temporary.parent, place.temporary] and not (root / "work").exists(), f"{scenario} leaves {left}"
    place.refuses("./missing is not an executable", "--highwater", "./missing", "../../one.json", "--seeds", "1..2")


def a_sweep_gets_its_values_and_resumes_only_if_nothing_has_changed(place: Place) -> None:
    place.write("../mine.json", json.dumps(WITH_VALUES))
    place.write("../data/values.txt", "first {message}\n")
    place.sweeps_as_one_machine("../mine.json")
    (place.cwd / "sweep-out" / "part-00002-of-00002.jsonl").unlink()
    assert "1 of 2 parts are there already" in place.sweeps_as_one_machine("../mine.json")
    place.refuses("the command line has changed", "../mine.json", "--seeds", "1..2", "--", "--variant", "none")
    place.write("../data/values.txt", "second {message}\n")
    place.refuses("the file data/values.txt has changed", "../mine.json", "--seeds", "1..2")
    place.sweeps_as_one_machine("../mine.json", "--out", "other", "--files", "..")


def a_sweep_gets_the_files_of_its_cluster(place: Place) -> None:
    place.write("mine.json", '{ "cluster_from": "../shared/team.json", "steps": [{ "wait": "1s" }] }')
    place.write("../shared/team.json", '{ "cluster_from": "base.json" }')
    place.write("../shared/base.json", '{ "cluster": { "brokers": 1 } }')
    place.sweeps_as_one_machine("mine.json")


def plans_get_the_answers_of_one_machine(place: Place) -> None:
    place.write("mine.json", json.dumps(WITH_VALUES))
    place.write("data/values.txt", "first {message}\n")
    options = ["--faults", "kill,wipe", "--fail-on-loss"]
    words = ["mine.json", "--max-faults", "1", "--files", ".", "--", *options]
    done = place.fleet(*words)
    assert list(place.cwd.glob("highwater-results/mine-plan-*.json")), done.stderr

    serial = place.run(place.binary, "sweep", "mine.json", "--max-faults", "1", "--json", *options)
    assert done.returncode == serial.returncode == 3, done.stderr
    for key in ("digest", "answers", "survival", "findings"):
        assert json.loads(done.stdout)[key] == json.loads(serial.stdout)[key], key
    # The counter-examples that the merge has written are no change.
    assert "2 of 2 parts are there already" in place.fleet(*words).stderr

    # The same parts pass against a version that loses as much.
    (place.root / "base.json").write_text(serial.stdout)
    compared = place.fleet("--against", "../../base.json", *words)
    assert compared.returncode == 0 and "2 of 2 parts are there already" in compared.stderr, compared.stderr
    place.refuses("--against needs --max-faults", "mine.json", "--seeds", "1..2", "--against", "../../base.json")


def a_test_runs_its_program_in_one_folder_on_all_machines(place: Place) -> None:
    place.binary = place.root / "fake"
    place.write(str(place.binary), f"#!{sys.executable}{FAKE}", 0o755)
    place.write("bin/billing", '#!/bin/sh\necho "$@" $(cat link) $(ls -A)\n', 0o755)
    place.write("rate.txt", "19")
    place.write(".git/HEAD", "")
    (place.cwd / "link").symlink_to("rate.txt")
    program = ["--", "bin/billing", "--", "-x"]
    words = ["--test", "--budget", "1m", "--files", ".", "--", "--from", "orders", *program]
    done = place.fleet(*words)
    assert done.returncode == 3, done.stderr
    merged, common = json.loads(done.stdout), ["test", "--budget", "1m", "--from", "orders"]
    assert merged["words"][:7] == [*common, "--json", "--merge"] and merged["words"][9:] == program, merged
    (folder,) = (place.root / "work").iterdir()
    for number, part in enumerate(merged["parts"], 1):
        assert part["words"][:7] == [*common, "--shard", f"{number}/2"] and part["words"][-4:] == program, part
        assert (part["cwd"], part["printed"]) == (str(folder), "-- -x 19 bin link rate.txt\n"), part
    # Neither the results, nor a failure's scenario, nor a new time is a change.
    os.utime(place.cwd / "rate.txt", (1, 1))
    assert "2 of 2 parts are there already" in place.fleet(*words).stderr
    (folder / "rate.txt").write_text("7")
    place.refuses("rate.txt has changed since it was sent", "--out", "other", *words)
    place.refuses("the command line has changed", *words, "-y")
    (place.cwd / "rate.txt").chmod(0o755)
    place.refuses("the file rate.txt has changed", *words)


def shards_find_apache_kafka_and_get_its_added_jars(place: Place) -> None:
    place.binary = place.root / "fake"
    place.write(str(place.binary), f"#!{sys.executable}{FAKE}", 0o755)
    place.write("plugin.jar", "classes")
    place.write("kafka/libs/kafka.jar", "")
    options = ["--", "--kafka-home=kafka", "--kafka-jar", str(place.cwd / "plugin.jar"), "--", "cat", "plugin.jar"]
    for own, home in [([], str(place.cwd / "kafka")), (["--files", "kafka", "--out", "other"], "kafka")]:
        part = json.loads(place.fleet("--test", *own, *options).stdout)["parts"][0]
        assert part["words"][1:5] == ["--kafka-home", home, "--kafka-jar", "plugin.jar"], part
        assert part["printed"] == "classes", part


def what_cannot_be_sent_is_refused(place: Place) -> None:
    with open(place.cwd / "large", "wb") as file:
        file.truncate(257 << 20)
    os.mkfifo(place.cwd / "pipe")
    place.refuses("more than 256 MiB would be sent, the largest being large", "--test", "--files", ".")
    place.refuses("pipe is not a file", "--test", "--files", "pipe")
    place.refuses("No such file", "--test", "--files", "missing")
    place.refuses("--test takes no scenario", "--test", "mine.json")
    place.refuses("a sweep needs a scenario and --seeds", "mine.json", "--budget", "1m")


def unpacking_stays_in_its_folder_and_may_happen_in_parallel(place: Place) -> None:
    sys.path.insert(0, str(place.root))
    fleet = importlib.import_module("ray_sweep")
    file, link, work = fleet.Entry("file", b"text"), fleet.Entry("link", bytes(place.cwd)), place.root / "work"
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: fleet.provide({str(number): file for number in range(50)}, work / "shared"), range(4)))
    (work / "link").symlink_to(place.cwd)
    outside = [{"../escaped": file}, {f"{place.cwd}/escaped": file}, {"a": link, "a/escaped": file}]
    for entries, name in [*((entries, "new") for entries in outside), ({}, "link")]:
        try:
            fleet.provide(entries, work / name)
        except fleet.SweepError:
            continue
        raise AssertionError(f"{entries} are unpacked into {name}")
    assert sorted(os.listdir(work)) == ["link", "shared"] and not os.listdir(place.cwd)


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit("usage: fleet/test_paths.py BINARY")
    for test in (
        relative_and_absolute_paths_leave_no_file_behind,
        a_sweep_gets_its_values_and_resumes_only_if_nothing_has_changed,
        a_sweep_gets_the_files_of_its_cluster,
        plans_get_the_answers_of_one_machine,
        a_test_runs_its_program_in_one_folder_on_all_machines,
        shards_find_apache_kafka_and_get_its_added_jars,
        what_cannot_be_sent_is_refused,
        unpacking_stays_in_its_folder_and_may_happen_in_parallel,
    ):
        with tempfile.TemporaryDirectory() as folder:
            test(Place(pathlib.Path(folder).resolve(), pathlib.Path(sys.argv[1]).resolve()))
        print("ok:", test.__name__.replace("_", " "))


if __name__ == "__main__":
    main()
