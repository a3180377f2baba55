"""Debian's Lucene 8 in a Java process."""

import pathlib
import subprocess
from urllib.parse import quote_plus, unquote_plus

JARS = [
    str(jar)
    for name in ("core", "analyzers-common")
    for jar in pathlib.Path("/usr/share/java").glob(f"lucene-{name}-8*.jar")
]


class Lucene:
    def __init__(self, folder):
        self.folder = folder
        source = pathlib.Path(__file__).with_name("Lucene.java")
        command = ["java", "-XX:TieredStopAtLevel=1", "-cp", ":".join(JARS), source, folder]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def stop_words(self, analyzer):
        return sorted(self._ask("stopwords", analyzer))

    def analyze(self, analyzer, texts):
        """The non-empty terms of each text. `analyzer` names a class, such as `en.English`, or is a parsed chain."""
        if isinstance(analyzer, str):
            self._ask("analyzer", analyzer)
        else:
            self._add("tokenizer", analyzer["tokenizer"])
            for step in analyzer["filters"]:
                self._add("filter", step)
        return [self._ask("analyze", text) for text in texts]

    def close(self):
        self.process.communicate()

    def _add(self, kind, step):
        fields = []
        for key, value in step["args"].items():
            # Lucene reads from files what Martlet takes inline.
            if key in ("words", "articles", "synonyms"):
                (self.folder / key).write_text(value if key == "synonyms" else value.replace(",", "\n"), "utf-8")
                value = key
            fields += [key, str(value)]
        self._ask(kind, step["name"], *fields)

    def _ask(self, *fields):
        print(*map(quote_plus, fields), file=self.process.stdin, flush=True)
        line = self.process.stdout.readline()
        assert line, f"Lucene exited at {fields}"
        return [unquote_plus(term) for term in line.split()]
