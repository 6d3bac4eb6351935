"""Tests of how the site rewrites and checks links."""

import re
import subprocess
from pathlib import Path

import pytest
from link_check import broken_links
from preprocessor import Links, link_labs
from repository import ROOT


@pytest.mark.parametrize(
    ("link", "expected"),
    [
        ("../course/README.md#a", "../course/index.md#a"),
        ("../../ARCHITECTURE.md", "../project/architecture.md"),
        ("../../scenarios/labs/", "../source/scenarios/labs/index.md"),
        ("../../.ci/run", "../source/dot-ci/run.md"),
        ("#here", "#here"),
    ],
)
def test_links_are_rewritten_except_in_code(link: str, expected: str) -> None:
    code = f"`[a]({link})`\n```text\n` [a]({link})\n```\n"
    rewritten = Links().rewrite(f"{code}[`a`]({link})\n\n[b]: {link}", "docs/guides/page.md")
    assert rewritten == f"{code}[`a`]({expected})\n\n[b]: {expected}"


@pytest.mark.parametrize("link", ["../missing", "../.git/HEAD", "../../outside"])
def test_only_tracked_files_reach_the_site(link: str) -> None:
    links = Links()
    links.rewrite(f"[a]({link})", "docs/page.md")
    assert len(links.errors) == 1
    assert links.targets == Links().targets


def test_every_lab_and_no_incident_links_to_the_simulator() -> None:
    page = link_labs((ROOT / "docs/reference/labs.md").read_text("utf-8"))
    labs = sorted(path.stem for path in (ROOT / "scenarios/labs").glob("*.json"))

    assert sorted(re.findall(r"#lab=([\w-]+)", page)) == labs
    assert all(f'id="{name}"' in page for name in [*labs, "full-disk"])


def test_each_kind_of_broken_link_is_found(tmp_path: Path) -> None:
    links = "".join(f'<a href="{link}"></a>' for link in ("#top", "a.html#top", "#gone", "/a.html", "b.html"))
    (tmp_path / "a.html").write_text(f'<h1 id="top"></h1>{links}<img src="//localhost/a.png">')
    assert broken_links(tmp_path) == [
        "a.html: #gone names a heading that does not exist",
        "a.html: /a.html leaves the site's base path",
        "a.html: b.html does not exist",
        "a.html: //localhost/a.png is loaded from another host",
    ]


def test_a_folder_with_other_files_is_not_replaced(tmp_path: Path) -> None:
    (tmp_path / "notes").touch()
    assert subprocess.run([ROOT / "tools/site/build", "--manual-only", "--out", tmp_path], check=False).returncode == 2
    assert (tmp_path / "notes").exists()
