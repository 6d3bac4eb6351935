"""A broker and a controller with SASL, TLS and an authorizer, run by Highwater or Apache Kafka from the same files.

The users are `admin` (a super user) and `bob` with PLAIN, and `alice` with SCRAM-SHA-256. Each has the password
NAME-secret. With `tls`, the broker has two more listeners, and SCRAM-SHA-512 is enabled.
"""

import pathlib
import subprocess
import time

import clusters

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
USERS = 'username="admin" password="admin-secret" user_admin="admin-secret" user_bob="bob-secret"'
SETTINGS = {
    "listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,SASL:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,SSL:SSL",
    "inter.broker.listener.name": "SASL",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "sasl.mechanism.controller.protocol": "PLAIN",
    "listener.name.controller.sasl.enabled.mechanisms": "PLAIN",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin",
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
}


class Secured(clusters.Processes):
    """`ports[1]` is the broker's port for SASL_PLAINTEXT, and `tls_ports` has those for SASL_SSL and SSL."""

    FORMAT_FLAGS = ("--add-scram", "SCRAM-SHA-256=[name=alice,password=alice-secret]")

    def __init__(self, highwater: str, program: clusters.Program, tls: bool = False) -> None:
        self.tls = tls
        self.tls_ports: dict[str, int] = {}
        super().__init__(highwater, lambda _: program, brokers=1)

    def node_settings(self, node: int) -> dict[str, str]:
        mechanisms = ["PLAIN", "SCRAM-SHA-256", *(["SCRAM-SHA-512"] if self.tls else [])]
        settings = {**super().node_settings(node), **SETTINGS, "sasl.enabled.mechanisms": ",".join(mechanisms)}
        for listener in ("controller", "sasl", "sasl_ssl"):
            for mechanism in mechanisms:
                entry = f"{PLAIN} {USERS};" if mechanism == "PLAIN" else f"{SCRAM};"
                settings[f"listener.name.{listener}.{mechanism.lower()}.sasl.jaas.config"] = entry
        if node in self.ports:
            settings |= self.tls_settings() if self.tls else {}
            ports = {"SASL": self.ports[node], **self.tls_ports}
            settings["listeners"] = ",".join(f"{name}://localhost:{port}" for name, port in ports.items())
        return settings

    def tls_settings(self) -> dict[str, str]:
        taken = {*self.ports.values(), *self.voters.values()}
        self.tls_ports = dict(zip(("SASL_SSL", "SSL"), (port for port in clusters.free_ports(4) if port not in taken)))
        write_certificates(self.folder)
        return {
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": str(self.folder / "broker.pem"),
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": str(self.folder / "ca.crt"),
            "ssl.client.auth": "required",
            "ssl.principal.mapping.rules": "RULE:^CN=([^,]*),OU=shop$/$1/L,DEFAULT",
        }

    def command(self, name: str, *words: str) -> str:
        """Runs a `kafka-*` command as the super user."""
        return super().command(name, *self.admin_options(), *words)

    def admin_options(self) -> list[str]:
        file = self.folder / "admin.properties"
        login = f'{PLAIN} username="admin" password="admin-secret";'
        file.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={login}\n")
        return ["--command-config", str(file)]

    def wait(self) -> None:
        end = time.monotonic() + clusters.START_TIMEOUT_S
        while all(process.poll() is None for process in self.processes.values()) and time.monotonic() < end:
            try:
                self.command("kafka-topics", "--list")
            except RuntimeError:
                time.sleep(0.2)
            else:
                return
        raise RuntimeError(f"{self.name}: the secured broker does not serve")


def write_certificates(folder: pathlib.Path) -> None:
    """Writes two authorities, and NAME.pem with a key and a certificate, by the commands that tutorials give."""

    def openssl(line: str) -> None:
        subprocess.run(["openssl", *line.split()], cwd=folder, check=True, capture_output=True)

    for name in ("ca", "other-ca"):
        openssl(f"req -x509 -newkey rsa:2048 -nodes -subj /CN={name} -keyout {name}.key -out {name}.crt")
    (folder / "broker.ext").write_text("subjectAltName=DNS:localhost\n")
    for name, subject, options in (
        ("expired", "/OU=shop/CN=Alice", "-days 0"),
        ("broker", "/CN=broker", "-extfile broker.ext"),
        ("alice", "/OU=shop/CN=Alice", ""),
        ("carol", "/C=DE/O=Shop,Inc./CN=carol/emailAddress=c@example.org", ""),
    ):
        openssl(f"req -newkey rsa:2048 -nodes -subj {subject} -keyout {name}.key -out {name}.csr")
        openssl(f"x509 -req -in {name}.csr -CA ca.crt -CAkey ca.key -CAcreateserial -out {name}.crt {options}")
        (folder / f"{name}.pem").write_text("".join((folder / f"{name}.{end}").read_text() for end in ("key", "crt")))
