"""Extracts the commands and settings from the documentation, so that the tests can run them."""

import re


def blocks(page, language):
    """Returns the fenced blocks of this language, without list indentation."""
    found = re.findall(
        rf"^( *)```{language}\n(.*?)^\1```", page.read_text(), re.DOTALL | re.MULTILINE
    )
    return [re.sub(rf"^{indent}", "", text, flags=re.MULTILINE) for indent, text in found]
