"""Exceptions. What a test should report as its failure is an `AssertionError`; a wrong use or a broken cluster is not."""

from typing import Any


class HighwaterError(Exception):
    """The base of all exceptions of this module. `reply` is the JSON that the cluster sent, if any."""

    def __init__(self, message: str, reply: dict[str, Any] | None = None) -> None:
        super().__init__(message)
        self.reply = reply or {}


class ClusterError(HighwaterError):
    """The cluster did not start, or has ended."""


class RequestRefused(HighwaterError):
    """A step or a check is malformed, or real nodes cannot do it."""


class StepFailed(HighwaterError, AssertionError):
    """An expectation did not hold, or a step was not possible in the cluster's current state."""


class CheckFailed(HighwaterError, AssertionError):
    """The checkers did not pass what the clients have done."""

    @property
    def report(self) -> dict[str, Any]:
        """The document of `highwater run --json`."""
        return dict(self.reply.get("report", {}))

    @property
    def violations(self) -> list[str]:
        """The names of the checkers that found a broken guarantee, such as `lost-write`."""
        return sorted({found["name"] for found in self.report.get("violations", ()) if found["promised"]})


class HighwaterWarning(UserWarning):
    """What Highwater printed at its start, for example that a setting has no effect."""
