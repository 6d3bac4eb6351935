#!/usr/bin/env python3
"""Tests how ray_sweep.py treats the paths of the binary and the scenario. A mock of Ray runs the shards in this process.

fleet/test_paths.py BINARY
"""

import json
import os
import pathlib
import subprocess
import sys
import tempfile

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
"""
SCENARIO = '{ "title": "One broker", "cluster": { "brokers": 1 }, "steps": [{ "wait": "1s" }] }'


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit("usage: fleet/test_paths.py BINARY")
    binary = pathlib.Path(sys.argv[1]).resolve()
    with tempfile.TemporaryDirectory() as folder:
        root = pathlib.Path(folder).resolve()
        cwd, temporary = root / "a" / "b", root / "x" / "y" / "tmp"
        cwd.mkdir(parents=True)
        temporary.mkdir(parents=True)
        (root / "ray.py").write_text(RAY)
        (root / "one.json").write_text(SCENARIO)
        (root / "highwater").symlink_to(binary)
        env = {**os.environ, "PYTHONPATH": str(root), "TMPDIR": str(temporary)}

        def run(*command: str | pathlib.Path) -> subprocess.CompletedProcess[str]:
            return subprocess.run(command, cwd=cwd, env=env, capture_output=True, text=True, timeout=120, check=False)

        sweep = [sys.executable, str(HERE / "ray_sweep.py"), "--seeds", "1..2", "--shards", "2", "--json"]
        serial = json.loads(run(binary, "sweep", "../../one.json", "--seeds", "1..2", "--json").stdout)
        for number, scenario in enumerate(("../../one.json", "../b/../../one.json", f"{root}/one.json", f"/..{root}/one.json")):
            done = run(*sweep, "--highwater", "../../highwater", "--out", f"out-{number}", scenario)
            assert done.returncode == 0, f"{scenario}: {done.stderr}"
            assert json.loads(done.stdout)["digest"] == serial["digest"], scenario
            left = sorted((root / "x").rglob("*"))
            assert left == [temporary.parent, temporary], f"{scenario} leaves {left}"
        missing = run(*sweep, "--highwater", "./missing", "../../one.json")
        assert missing.returncode == 2 and "./missing is not an executable" in missing.stderr, missing.stderr
    print("ray_sweep.py takes relative and absolute paths, and leaves no file behind")


if __name__ == "__main__":
    main()
