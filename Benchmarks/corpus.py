"""Texts and vectors to search: synthetic ones, or Debian's package descriptions with their embeddings."""

import importlib
import itertools
import pathlib
import re
import subprocess
from collections.abc import Iterator
from typing import Any

numpy: Any = importlib.import_module("numpy")

WORD_COUNT: int = 200_000
# The most frequent words are left out of queries, as stop words would be.
STOP_WORD_COUNT: int = 33
MODEL: str = "Xenova/all-MiniLM-L6-v2"


def zipf_texts(count: int, query_count: int) -> tuple[list[str], list[str]]:
    """The documents and the queries."""
    random: Any = numpy.random.default_rng(1)
    syllables: list[str] = [a + b for a in "bdfgklmnprtvz" for b in "aiou"]
    spellings: Iterator[str] = (
        "".join(parts) + "k" for length in range(1, 5) for parts in itertools.product(syllables, repeat=length)
    )
    words: Any = numpy.array(list(itertools.islice(spellings, WORD_COUNT)), dtype=object)
    shares: Any = numpy.cumsum(1 / numpy.arange(1, WORD_COUNT + 1))
    documents: list[str] = []
    queries: list[str] = []
    for length in random.lognormal(4.2, 0.6, count).astype(int) + 5:
        ranks: Any = numpy.searchsorted(shares, random.random(length) * shares[-1])
        documents.append(" ".join(words[ranks]))
        rare: Any = ranks[ranks >= STOP_WORD_COUNT]
        if len(queries) < query_count and len(rare) >= 4:
            queries.append(" ".join(words[rare[: 1 + len(queries) % 4]]))
    return documents, queries


def clustered_vectors(count: int) -> Any:
    """Vectors of 128 dimensions in 200 clusters."""
    random: Any = numpy.random.default_rng(1)
    return random.normal(size=(200, 128))[random.integers(200, size=count)] + random.normal(size=(count, 128))


def descriptions() -> list[str]:
    """The distinct one-line descriptions of the packages that apt knows, shuffled."""
    listing: str = subprocess.run(["apt-cache", "dumpavail"], check=True, capture_output=True, text=True).stdout
    texts: list[str] = sorted(set(re.findall(r"^Description(?:-en)?: (.*)", listing, re.MULTILINE)))
    return [texts[index] for index in numpy.random.default_rng(1).permutation(len(texts))]


def embeddings(texts: list[str], cache: pathlib.Path) -> Any:
    """Computes them once, which takes a few minutes. Needs onnxruntime, tokenizers<1 and huggingface_hub."""
    if cache.exists() and len(stored := numpy.load(cache)) == len(texts):
        return stored
    download: Any = importlib.import_module("huggingface_hub").hf_hub_download
    tokenizer: Any = importlib.import_module("tokenizers").Tokenizer.from_file(download(MODEL, "tokenizer.json"))
    tokenizer.no_padding()
    model: Any = importlib.import_module("onnxruntime").InferenceSession(download(MODEL, "onnx/model.onnx"))
    tokens: list[list[int]] = [list(tokenizer.encode(text).ids) for text in texts]
    vectors: Any = numpy.zeros((len(texts), 384), dtype="f4")
    for length in set(map(len, tokens)):
        rows: list[int] = [row for row, ids in enumerate(tokens) if len(ids) == length]
        for batch in numpy.array_split(rows, 1 + len(rows) // 128):
            ids: Any = numpy.array([tokens[row] for row in batch])
            inputs: dict[str, Any] = {"input_ids": ids, "attention_mask": ids * 0 + 1, "token_type_ids": ids * 0}
            vectors[batch] = model.run(None, inputs)[0].mean(axis=1)
    numpy.save(cache, vectors)
    return vectors
