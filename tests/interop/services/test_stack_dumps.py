"""The stacks of the JVM and of Go. These tests need a JDK and Go, and run at night."""

import json
import pathlib
import subprocess
from collections.abc import Callable

Highwater = Callable[..., subprocess.CompletedProcess[str]]

JAVA = """\
public class Billing {
    static final Object accounts = new Object(), ledger = new Object();

    static void transfer(Object from, Object to) {
        synchronized (from) {
            java.util.concurrent.locks.LockSupport.parkNanos(500_000_000);
            synchronized (to) {
                System.out.println("done");
            }
        }
    }

    public static void main(String[] args) throws Exception {
        var server = new java.net.ServerSocket(80);
        new Thread(() -> transfer(ledger, accounts), "auditor-of-the-ledger").start();
        transfer(accounts, ledger);
    }
}
"""

GO = """\
package main

import (
	"net"
	"os"
	"os/signal"
	"sync"
	"syscall"
)

func bill(accounts *sync.Mutex) {
	accounts.Lock()
}

func main() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGQUIT)
	var accounts sync.Mutex
	accounts.Lock()
	go bill(&accounts)
	server, _ := net.Listen("tcp", ":80")
	server.Accept()
}
"""


def report(highwater: Highwater, folder: pathlib.Path, script: str) -> str:
    scenario = {
        "cluster": {"brokers": 1},
        "clients": {"billing": {"program": {"command": ["sh", "-c", script]}}},
        "steps": [{"wait": "4s"}],
    }
    (folder / "s.json").write_text(json.dumps(scenario))
    done = highwater("run", "s.json", "--allow-programs", "--seed", "1", "--stacks-at", "3s")
    assert done.returncode == 0, done.stdout + done.stderr
    return " ".join(done.stdout.split())


def test_a_jvm_whose_output_is_discarded(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    (tmp_path / "Billing.java").write_text(JAVA)
    subprocess.run(["javac", "Billing.java"], cwd=tmp_path, check=True)
    text = report(highwater, tmp_path, "java -cp . Billing >/dev/null; true")
    assert "main [deadlock: waits for a lock that auditor-of-the-ledger holds] Billing.transfer (Billing.java:" in text


def test_a_stripped_go_program_that_handles_sigquit(highwater: Highwater, tmp_path: pathlib.Path) -> None:
    (tmp_path / "main.go").write_text(GO)
    subprocess.run(["go", "build", "-ldflags=-s -w", "-o", "billing", "main.go"], cwd=tmp_path, check=True)
    text = report(highwater, tmp_path, "./billing; true")
    assert "main.bill (main.go:12)" in text
    assert "main.main (main.go:21)" in text
