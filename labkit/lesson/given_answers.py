"""Remember what the learner has answered, so that a question that is asked again still shows that answer.

In JupyterLab, the answers also outlive the kernel. ``given_answers.js`` copies them from the questions' widgets into
the notebook's metadata, and ``cell_requests.js`` sends them along with every cell that runs. A fresh copy of a lesson
therefore has none.
"""

import html
import json
from typing import Any

from labkit.base.notebook import in_notebook

KEY = "labkit_answers"  # in the metadata of a notebook, and of a request to run a cell


class GivenAnswers:
    """The latest answer to each question, as a value that JSON can hold."""

    def __init__(self) -> None:
        self._by_question: dict[str, Any] = {}
        self._load_id = ""  # changes each time that JupyterLab loads the notebook from its file

    def recall(self, question: str) -> Any:
        """Return the answer to this question, or None if there isn't one."""
        sent = _sent_with_cell()
        if sent and sent["load_id"] != self._load_id:
            if self._load_id:  # the file may have been reset
                self._by_question.clear()
            self._by_question = sent["answers"] | self._by_question
            self._load_id = sent["load_id"]
        return self._by_question.get(question)

    def remember(self, question: str, answer: object) -> None:
        """Remember an answer, or that there is none."""
        self._by_question[question] = answer

    def markup(self, question: str, text: str) -> str:
        """Return the invisible HTML from which JupyterLab saves the answer. It belongs in the question's widget.

        A reopened notebook shows ``text`` in place of the widget.
        """
        given = html.escape(json.dumps([question, self._by_question.get(question)], default=str))
        return f'<span data-labkit-answer="{html.escape(text)}" data-labkit-given="{given}"></span>'


def _sent_with_cell() -> dict[str, Any] | None:
    if not in_notebook():
        return None
    from IPython import get_ipython

    sent: dict[str, Any] | None = get_ipython().get_parent().get("metadata", {}).get(KEY)
    return sent


answers = GivenAnswers()
