"""Drives a headless Chromium through the DevTools protocol, over a pair of pipes."""

import json
import pathlib
import subprocess
import time
from typing import Any


class Browser:
    """One tab. An uncaught exception in the page fails the next call."""

    def __init__(self, profile: pathlib.Path) -> None:
        # Chromium reads commands from descriptor 3 and answers on descriptor 4.
        self.process = subprocess.Popen(
            ["sh", "-c", 'exec chromium "$@" 3<&0 4>&1 </dev/null >/dev/null', "sh",
             "--headless", "--no-sandbox", "--disable-gpu", "--disable-background-networking",
             "--remote-debugging-pipe", f"--user-data-dir={profile}", "about:blank"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.unread, self.number, self.session = b"", 0, {}
        target = self.call("Target.createTarget", url="about:blank")
        self.session = self.call("Target.attachToTarget", flatten=True, **target)
        self.call("Runtime.enable")

    def call(self, method: str, **parameters: object) -> dict[str, Any]:
        """Sends a command and returns its result."""
        self.number += 1
        command = {"id": self.number, "method": method, "params": parameters, **self.session}
        self.process.stdin.write(json.dumps(command).encode() + b"\0")
        self.process.stdin.flush()
        while True:
            while b"\0" not in self.unread:
                received = self.process.stdout.read1()
                assert received, "Chromium has exited"
                self.unread += received
            text, _, self.unread = self.unread.partition(b"\0")
            message = json.loads(text)
            assert "error" not in message and message.get("method") != "Runtime.exceptionThrown", message
            if message.get("id") == self.number:
                return message["result"]

    def evaluate(self, script: str) -> object:
        """Returns the value of a script in the page."""
        answer = self.call("Runtime.evaluate", expression=script, returnByValue=True)
        assert "exceptionDetails" not in answer, answer
        return answer["result"].get("value")

    def wait_for(self, selector: str, text: str = "") -> None:
        """Waits until an element exists and contains the text."""
        deadline = time.monotonic() + 90
        script = f"document.querySelector({json.dumps(selector)})?.textContent"
        while (found := self.evaluate(script)) is None or text not in found:
            assert time.monotonic() < deadline, f"{selector} has {found!r}, not {text!r}"
            time.sleep(0.2)

    def close(self) -> None:
        """Closes the pipe, which ends Chromium."""
        try:
            self.process.communicate(timeout=30)
        except subprocess.TimeoutExpired:
            self.process.kill()
