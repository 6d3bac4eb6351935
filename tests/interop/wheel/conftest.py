"""The option --rounds, which repeats every test."""

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--rounds", type=int, default=1, help="run each test this many times")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if (rounds := metafunc.config.getoption("rounds")) > 1:
        metafunc.fixturenames.append("round")
        metafunc.parametrize("round", range(rounds))
