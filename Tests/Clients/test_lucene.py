"""Compares `sai_analyze` with Lucene 8. Each known difference is stated here with its reason; any other fails."""

import collections
import contextlib
import difflib
import functools
import gettext
import json
import os
import random
import re
import unicodedata

import pytest
from cassandra.concurrent import execute_concurrent_with_args

from lucene import Lucene

LOCALES = os.environ.get("MARTLET_LUCENE_LOCALES")
pytestmark = [pytest.mark.slow, pytest.mark.skipif(not LOCALES, reason="tools/test lucene installs Lucene and texts")]

LANGUAGES = dict(
    arabic="ar", armenian="hy", basque="eu", catalan="ca", danish="da", dutch="nl", english="en", finnish="fi",
    french="fr", german="de", greek="el", hindi="hi", hungarian="hu", indonesian="id", irish="ga", italian="it",
    lithuanian="lt", nepali="ne", norwegian="no", portuguese="pt", romanian="ro", russian="ru", serbian="sr",
    spanish="es", swedish="sv", tamil="ta", turkish="tr", yiddish="yi",
)
EDGE_CASES = [
    "", "  padded\t\n", "a😀b 😀😀 👍🏽 ❤\ufe0f ©", "👩\u200d👩\u200d👧 👩🏽\u200d💻", "🇩🇪🇫🇷",
    "1\ufe0f\u20e3 #\ufe0f\u20e3 # *", "İstanbul ISPARTA DİYARBAKIR", "x" * 255, "x" * 256, "one " + "é" * 600 + " two",
    "Swift's SWIFT’S swifts' o'clock rock'n'roll 'quoted'", "Türkiye'de Ankara’dan", "l'avion L’été qu'il dell'arte",
    "as is us possibly archaeology trekking revving", "3.14 1,000 a.b@example.org snake_case wi-fi",
    "Straße Œuvre ﬁn cafe\u0301", "ＡＢＣ１２３ ｶﾞｲﾄﾞ",
]


def step(name, **arguments):
    return {"name": name, "args": arguments}


def chain(*steps):
    tokenizer, *filters = (step(each) if isinstance(each, str) else each for each in steps)
    return {"tokenizer": tokenizer, "filters": filters}


def label(analyzer):
    steps = [analyzer["tokenizer"], *analyzer["filters"]]
    return "-".join(each["name"] + "".join(f"_{key}" for key in each["args"]) for each in steps)


@functools.cache
def messages(code):
    """Up to 400 of GTK's messages in a language, without the marks of keyboard shortcuts, 20 to a text."""
    locale = {"en": "en_GB", "no": "nb"}.get(code, code)
    catalogs = [gettext.translation(domain, LOCALES, [locale])._catalog for domain in ("gtk20", "gtk20-properties")]
    texts = {text.replace("_", "") for catalog in catalogs for key, text in catalog.items() if key}
    sample = random.Random(1).sample(sorted(texts), min(400, len(texts)))
    return [" ".join(sample[start : start + 20]) for start in range(0, len(sample), 20)]


def all_texts():
    return [text for code in [*LANGUAGES.values(), "ja", "ko", "zh_CN", "th"] for text in messages(code)] + EDGE_CASES


@pytest.fixture(scope="module")
def lucene(tmp_path_factory):
    with contextlib.closing(Lucene(tmp_path_factory.mktemp("lucene"))) as process:
        yield process


@pytest.fixture(scope="module")
def martlet(session):
    statement = session.prepare("SELECT sai_analyze(?, ?) FROM system.local")

    def analyze(analyzer, texts):
        option = analyzer if isinstance(analyzer, str) else json.dumps(analyzer)
        results = execute_concurrent_with_args(session, statement, [(text, option) for text in texts], concurrency=16)
        return [rows.one()[0] or [] for _, rows in results]

    return analyze


def assert_same(found, expected):
    differences = collections.Counter()
    for ours, theirs in zip(found, expected, strict=True):
        if ours != theirs:
            for kind, start, end, first, last in difflib.SequenceMatcher(None, ours, theirs).get_opcodes():
                if kind != "equal":
                    differences[f"Martlet {ours[start:end]}, Lucene {theirs[first:last]}"] += 1
    if differences:
        lines = [f"{count:5} × {words}" for words, count in differences.most_common(40)]
        pytest.fail("\n".join([f"{differences.total()} differences", *lines]), pytrace=False)
    assert any(expected)


def composed(text):
    return unicodedata.normalize("NFC", text)


def comparable(text, analyzer):
    """The text without what the steps of a chain are known to treat differently."""
    names = {each["name"] for each in [analyzer["tokenizer"], *analyzer["filters"]]}
    if "standard" in names:
        # Lucene 8 follows Unicode 9, in which these Armenian marks end a word.
        text = re.sub("[\u055a-\u055c\u055e]", "", text)
    if "letter" in names or "maxTokenLength" in analyzer["tokenizer"]["args"]:
        # Lucene splits a word at a combining mark, such as a Hindi vowel sign. Martlet keeps the word whole.
        # For the same reason, no piece of a long word begins with a mark.
        text = "".join(each for each in text if not unicodedata.category(each).startswith("M"))
    if names & {"lowercase", "turkishlowercase"}:
        # Martlet folds the final sigma, so that a Greek word matches its uppercase form.
        text = text.replace("ς", "σ")
    if "asciifolding" in names:
        # Martlet also folds decomposed accents, and returns Normalization Form C.
        text = composed(text)
    if "cjkbigram" in names:
        # Lucene makes no bigrams of Hangul that is joined to Latin letters or digits.
        text = re.sub("[가-힣]+", r" \g<0> ", text)
    if "cjkbigram" in names and "cjkwidth" not in names:
        # Martlet does not pair the halfwidth voiced sound marks.
        text = re.sub("[\uff9e\uff9f]", "", text)
    if names & {"length", "truncate"} or {"maxTokenLength", "maxTokenLen"} & analyzer["tokenizer"]["args"].keys():
        # Martlet counts code points, and Lucene counts UTF-16 code units.
        text = re.sub(r"\S*[\U00010000-\U0010ffff]\S*", "", text)
    return text


def without_words(pattern, texts):
    return [re.sub(rf"(?i)\w*(?:{pattern})\w*", "", text) for text in texts] if pattern else texts


GRAMS = {"minGramSize": 2, "maxGramSize": 4}
TOKENIZERS = [
    "standard", "whitespace", "letter", "keyword", "ngram", "edgengram", step("ngram", **GRAMS),
    step("edgengram", **GRAMS), step("standard", maxTokenLength=10), step("whitespace", maxTokenLen=10),
    step("letter", maxTokenLen=10),
]
FILTERS = [
    "lowercase", "turkishlowercase", "asciifolding", step("asciifolding", preserveOriginal=True), "cjkwidth",
    "englishpossessive", "apostrophe", "elision", "porterstem", "stop", step("stop", words="de,La,не"),
    step("stop", words="de,La,не", ignoreCase=True), step("stop", words="de la | the\nen", format="snowball"),
    step("length", min=2, max=5), "truncate", step("truncate", prefixLength=3),
    *(step(name, **GRAMS, **more) for name in ("ngram", "edgengram") for more in ({}, {"preserveOriginal": True})),
]
CHAINS = [
    *map(chain, TOKENIZERS), *(chain("whitespace", each) for each in FILTERS), chain("keyword", "trim"),
    chain("standard", "cjkbigram"), chain("standard", step("cjkbigram", outputUnigrams=True)),
    # Martlet always ignores the case of articles. Lucene does so by default only for its own list.
    chain("whitespace", "lowercase", step("elision", articles="l,dell")),
]


@pytest.mark.parametrize("analyzer", CHAINS, ids=label)
def test_tokenizers_and_filters_match(martlet, lucene, analyzer):
    texts = [comparable(text, analyzer) for text in all_texts()]
    found, expected = martlet(analyzer, texts), lucene.analyze(analyzer, texts)
    if step("ngram", **GRAMS, preserveOriginal=True) in analyzer["filters"]:
        # Lucene emits the original after all of its grams, and Martlet earlier. They share one position.
        found, expected = [*map(sorted, found)], [*map(sorted, expected)]
    assert_same(found, expected)


@pytest.mark.parametrize("ignores_case", [False, True])
@pytest.mark.parametrize("expands", [False, True])
@pytest.mark.parametrize("name", ["synonym", "synonymgraph"])
def test_synonyms_match_in_any_order(martlet, lucene, name, expands, ignores_case):
    rules = "# A comment\nfile, Document\nicon, image => picture, graphic\n\nicon => symbol\nscroll bar, slider"
    analyzer = chain("standard", step(name, synonyms=rules, expand=expands, ignoreCase=ignores_case))
    texts = [*messages("en"), "File file document Document ICON image", "scroll scroll bar Scroll Bar slider scroll"]
    assert_same([*map(sorted, martlet(analyzer, texts))], [*map(sorted, lucene.analyze(analyzer, texts))])


# The class in Lucene, if there is an equivalent one, and the steps.
NAMED = {
    "standard": ("standard.Standard", chain("standard", "lowercase")),
    "simple": ("core.Simple", chain("letter", "lowercase")),
    "whitespace": ("core.Whitespace", chain("whitespace")),
    "keyword": ("core.Keyword", chain("keyword")),
    "stop": (None, chain("letter", "lowercase", "stop")),  # StopAnalyzer has no default list
    "lowercase": (None, chain("keyword", "lowercase")),
    "ngram": (None, chain(step("ngram", minGramSize=1, maxGramSize=3), "lowercase")),
    # Unlike CJKAnalyzer, Martlet indexes single characters and keeps English stop words.
    "cjk": (None, chain("standard", "cjkwidth", "lowercase", step("cjkbigram", outputUnigrams=True))),
}


@pytest.mark.parametrize("name", NAMED)
def test_named_analyzers_match(martlet, lucene, name):
    equivalent, steps = NAMED[name]
    texts = [comparable(text, steps) for text in all_texts()]
    # Unlike Lucene's, these analyzers and those of the languages normalize to Form C.
    normalized = map(composed, texts) if name in ("standard", "simple", "stop", "cjk") else texts
    assert_same(martlet(name, texts), lucene.analyze(equivalent or steps, normalized))


# Lucene 8 has no analyzer for the first languages, and no Snowball stemmer for either group.
WITHOUT_ANALYZER = {"nepali", "serbian", "tamil", "yiddish"}
WITHOUT_SNOWBALL = {"greek", "hindi", "indonesian"}
# Words that Lucene's older version of Snowball stems differently.
OLDER_SNOWBALL = {
    "danish": r"(\d)\1\b",  # it shortens a double digit
    "finnish": r"(\d)\1|(é)\2",  # it shortens any double character other than a Finnish vowel
    "hungarian": "[őű]",  # it expects õ and û
    "portuguese": r"(ução|uções|log[ií]as?)\b",  # it has the Spanish suffixes
    "russian": "ё",  # it does not fold ё to е
}
# Words for which the analyzers have different rules.
OTHER_RULES = {
    "dutch": r"\b(fiets|bromfiets|ei|kind)\b",  # Lucene overrides four stems
    "irish": r"\b([hnt]\b|(?-i:[nt][AEIOUÁÉÍÓÚ]))",  # Lucene removes the prefixes of h-, n-, t- and nAthair
    "italian": r"\b(quest|quell)['’]",  # only Martlet elides these
}
# Lucene's analyzers for these languages have other stemmers, some with a normalizer. They are compared with a chain of
# the filters given here, Lucene's stop words and the Snowball stemmer.
OTHER_STEMMER = {
    **dict.fromkeys(["arabic", "german", "portuguese", "spanish", *WITHOUT_SNOWBALL], []),
    "english": ["englishpossessive"],
    "french": ["elision"],
    "italian": [
        step("elision", articles="c,l,all,dall,dell,nell,sull,coll,pell,gl,agl,dagl,degl,negl,sugl,un,m,t,s,v,d")
    ],
}


def language_texts(language, more=()):
    texts = [*messages(LANGUAGES[language]), *EDGE_CASES, *more]
    texts = [comparable(text, chain("standard", "lowercase")) for text in texts]
    # Some stemmers take quadratic time, so Martlet does not stem words of more than 255 bytes.
    texts = without_words("é{128}", texts)
    return without_words(OLDER_SNOWBALL.get(language), texts)


@pytest.mark.parametrize("language", sorted(LANGUAGES.keys() - WITHOUT_ANALYZER - WITHOUT_SNOWBALL))
def test_snowball_stemmers_match(martlet, lucene, language):
    analyzer = chain("standard", "lowercase", step("snowballporter", language=language.title()))
    texts = language_texts(language)
    assert_same(martlet(analyzer, texts), lucene.analyze(analyzer, texts))


@pytest.mark.parametrize("language", sorted(LANGUAGES.keys() - WITHOUT_ANALYZER))
def test_language_analyzers_match(martlet, lucene, language):
    reference = f"{LANGUAGES[language]}.{language.title()}"
    words = lucene.stop_words(reference)
    texts = without_words(OTHER_RULES.get(language), language_texts(language, [" ".join(words)]))
    stemmer = step("snowballporter", language=language.title())
    if language == "greek":
        # GreekAnalyzer removes a stop word wherever its accent is.
        words += [word[:index] + "\u0301" + word[index:] for word in words for index in range(1, len(word) + 1)]
    if language in OTHER_STEMMER:
        steps = ["standard", "lowercase", *OTHER_STEMMER[language], step("stop", words=composed(",".join(words)))]
        reference = chain(*steps) if language in WITHOUT_SNOWBALL else chain(*steps, stemmer)
    expected = lucene.analyze(reference, map(composed, texts))
    if language in WITHOUT_SNOWBALL:
        # Martlet stems Lucene's terms, so that all other steps are compared.
        expected = martlet(chain("whitespace", stemmer), map(" ".join, expected))
    assert_same(martlet(language, texts), expected)
