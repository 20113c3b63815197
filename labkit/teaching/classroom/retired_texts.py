"""The predictions and exercises that only copies from release 0.8 have, so that a class still counts their answers."""

from typing import Any

# By lesson: the fields of each prediction's ``Form`` (see ``course_texts``), with the question as plain text.
PREDICTIONS: dict[str, list[dict[str, Any]]] = {
    "lesson_07": [
        {
            "question": "What is RabbitMQ's first answer?",
            "cells": (
                "confirms + mandatory, queue exists",
                "confirms + mandatory, typo",
                "confirms only, queue exists",
                "confirms only, typo",
                "mandatory only, queue exists",
                "mandatory only, typo",
                "neither, queue exists",
                "neither, typo",
            ),
            "states": ("a confirm", "a return", "nothing"),
        },
        {"question": "How many messages will be in the queue?", "options": ("9", "10", "11")},
    ],
    "lesson_08": [
        {
            "question": "What will the metrics show afterward (ready, consumers, new acks)?",
            "options": ("5, 1, 0", "0, 1, 0", "0, 1, 5", "0, 0, 5"),
        }
    ],
    "lesson_14": [
        {
            "question": "No worker is running, and a customer clicks. What does the browser get?",
            "options": ("202 Accepted", "503, try again later", "no response"),
        }
    ],
}
# By lesson: the titles of the exercises.
TITLES: dict[str, list[str]] = {
    "lesson_06": ["Read a task's history"],
    "lesson_07": ["Detect lost orders", "Choose the next step"],
}
