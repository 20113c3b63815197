"""Secrets are found in commands and environments, and hidden there and in what programs print."""

import copy
import json
import pickle
import shlex
from urllib.parse import quote

import pytest
from hypothesis import given
from hypothesis import strategies as st

from labkit.base.redaction import Command, Secrets, hide_in_command, hide_url_passwords
from labkit.base.words import split_words


@pytest.mark.parametrize(
    "template",
    [
        "run --password=X {queue}",
        "run  --password X 'a b'",
        "run --db-pass X --apiKey X --pwd X",
        "env TOKEN=X PGPASSWORD=X MYSQL_PWD=X SECRET_KEY_BASE=X STRIPE_KEY=X run",
        "java -Dspring.rabbitmq.password=X Worker",
        "docker run -e TOKEN=X --env=TOKEN=X image",
        "run --url=amqp://ada:X@a:5672,amqp://ada:X@b/%2F",
        "run redis://:X@host https://X@host/repository",
        "run postgres://host/db?password=X&ssl=true",
        "run 'host=db password=X user=ada'",
        "run Server=db;Password=X;User=ada",
        "sh -c 'TOKEN=X run --password X {queue}'",
    ],
)
def test_a_secret_is_hidden_in_the_command_and_in_the_output(template):
    typed = template.replace("X", "hunter2")
    command = Command(typed)
    assert (command, command.typed, command.lacks_secret) == (template.replace("X", "***"), typed, False)
    assert hide_in_command(split_words(typed)) == split_words(command)
    assert Secrets.of_program(split_words(typed), {}).hide("got hunter2.") == "got ***."
    assert Command(json.loads(json.dumps(command))).lacks_secret


@pytest.mark.parametrize(
    "typed",
    [
        "run --max-tokens 1000 --password-file /etc/x --routing-key orders --bypass cache --no-password jobs",
        "run --ask-password --verbose --token= --secret {name} ***",
        "sh -c 'run --password \"$PASSWORD\"'",
        "run amqp://guest:guest@localhost http://host:8080/ada@example.com http://[::1]:80/a@b",
        """run '{"url":"http://host:80","email":"ada@example.com"}'""",
    ],
)
def test_a_command_without_secrets_stays_as_it_is(typed):
    assert Command(typed) == typed
    assert not Command(typed).lacks_secret


def test_the_environment_hides_only_its_secrets():
    environment = {
        "AMQP_URL": "amqp://ada:s3%2Fcr%20et@host/%2F",
        "RABBITMQ_URL": "amqp://guest:guest@host",
        "PRIVATE_KEY": "first-line\nsecond-line",
        "USE_TOKEN": "1",
        "PWD": "/home/ada",
    }
    hide = Secrets.of_program(["run"], environment).hide
    assert hide("s3/cr et, s3%2Fcr%20et, s3%2Fcr+et, second-line") == "***, ***, ***, ***"
    assert hide("guest started task 1 in /home/ada") == "guest started task 1 in /home/ada"


@pytest.mark.parametrize("password", ["x", "p@ss", "p/ss", "p:ss", "12345"])
def test_the_password_of_an_unknown_url_is_hidden(password):
    assert hide_url_passwords(f"at 'amqp://ada:{password}@host/x'.") == "at 'amqp://ada:***@host/x'."


def test_a_copy_of_a_command_can_still_be_run():
    command = Command("run --token hunter2")
    for duplicate in (Command(command), copy.deepcopy(command), pickle.loads(pickle.dumps(command))):
        assert (duplicate.typed, duplicate.lacks_secret) == (command.typed, False)


@given(st.text("a@:/%=&;'\" é-", max_size=8), st.sampled_from(["--password=", "--password ", "TOKEN="]))
def test_any_value_is_hidden_in_every_form(middle, option):
    secret = f"Zz{middle}zZ"
    command = Command(f"run {option}{shlex.quote(secret)} last")
    assert command == f"run {option}*** last"
    hide = Secrets.of_program(split_words(command.typed), {}).hide
    assert "Z" not in hide(f"{secret} {secret!r} {quote(secret, safe='')} {json.dumps(secret)}")


@given(st.lists(st.sampled_from([*"a=:/@'\"\\ \n*", "://", "--token", "-c"])).map("".join))
def test_any_text_is_accepted_and_kept_for_running(text):
    assert Command(text).typed == text
