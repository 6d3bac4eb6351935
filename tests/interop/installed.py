"""Installs pinned versions of the clients into target/clients."""

import os
import pathlib
import shutil
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
BUILT = HERE.parents[1] / "target" / "clients"
HIGHWATER = str(HERE.parents[1] / "target" / "checked" / "highwater")
PYTHON = BUILT / "venv" / "bin" / "python"
JVM_OPTIONS = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xmx128m"]


def python() -> None:
    """Installs the Python clients."""
    if not PYTHON.exists():
        subprocess.run([sys.executable, "-m", "venv", BUILT / "venv"], check=True)
    pip: list[str | pathlib.Path] = [PYTHON, "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
    subprocess.run([*pip, "--requirement", HERE / "python" / "requirements.txt"], check=True)


def with_python() -> None:
    """Re-executes the current script in the virtual environment that has the clients."""
    if pathlib.Path(sys.prefix) != BUILT / "venv":
        python()
        os.execv(PYTHON, [str(PYTHON), *sys.argv])


def go(name: str) -> None:
    """Builds the program of a Go client."""
    subprocess.run(["go", "build", "-o", BUILT / name, f"./{name}"], cwd=HERE / "go", check=True)


def node() -> None:
    subprocess.run(["npm", "ci", "--silent", "--no-audit", "--no-fund"], cwd=HERE / "kafkajs", check=True)


def kafka() -> pathlib.Path:
    """Fetches Apache Kafka's jars with Maven, unless that was done before. Returns a directory for --kafka-home."""
    pom, home = HERE / "apache" / "pom.xml", BUILT / "apache-kafka"
    # Written last, so that an interrupted download or a changed version is fetched again.
    fetched = home / "pom.xml"
    if not fetched.exists() or fetched.read_text() != pom.read_text():
        shutil.rmtree(home, ignore_errors=True)
        goal = ["dependency:copy-dependencies", f"-DoutputDirectory={home / 'libs'}"]
        subprocess.run(
            ["mvn", "--quiet", "--batch-mode", "--strict-checksums", "--file", pom, *goal],
            check=True,
            stdout=sys.stderr,
            timeout=1200,
        )
        shutil.copyfile(pom, fetched)
    return home


def java_client(source: pathlib.Path, javac: str, kafka_home: pathlib.Path | None, folder: pathlib.Path) -> str:
    """Compiles a program with Kafka's Java client into `folder`. Returns the program's class path."""
    if not shutil.which(javac):
        sys.exit(f"{javac} was not found: install a JDK, version 17 or later, or set JAVA_HOME")

    libs = (kafka_home or kafka()).resolve() / "libs"
    jars = ":".join(str(jar) for name in ("kafka-clients", "slf4j-api") for jar in sorted(libs.glob(f"{name}-*.jar")))
    subprocess.run([javac, "-proc:none", "-cp", jars, "-d", folder, source], check=True, timeout=600)
    return f"{folder}:{jars}"
