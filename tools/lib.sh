# Functions that the tools share. Sourced by them, with bash; does nothing by itself.

set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
release_folder="$root/.build-release"
release_binaries="$release_folder/release"

# Flags of every build: an import that Package.swift does not allow is an error. LLVM's verifier checks the compiler, not this
# code, and clang's release builds skip it too.
build_flags=(--explicit-target-dependency-import-check error -Xswiftc -Xfrontend -Xswiftc -disable-llvm-verify)
# Flags of release builds: debug builds and tests keep the check of exclusive access. Swift's libraries and those of
# link_archives are linked in, so that what is tested is what people install. Functions have sections of their own, so that the
# linker leaves out what nothing calls and keeps one of several that are the same. Profiles need only the names of functions, and
# packages have not even these: no time is spent on information for debuggers.
release_libraries="$release_folder/libraries"
release_flags=(
    -c release --scratch-path "$release_folder" --static-swift-stdlib --disable-local-rpath -debug-info-format none
    --pkg-config-path "$release_libraries"
    -Xswiftc -enforce-exclusivity=unchecked -Xswiftc -use-ld=lld -Xswiftc -Xclang-linker -Xswiftc -static-libgcc
    -Xswiftc -Xfrontend -Xswiftc -function-sections
    -Xcc -ffunction-sections -Xcc -fdata-sections -Xcc -fno-asynchronous-unwind-tables -Xcc -fno-unwind-tables
    -Xcxx -fno-exceptions
    -Xlinker --icf=safe -Xlinker "-T$root/conf/executable.ld" -Xlinker -z -Xlinker pack-relative-relocs
    "${build_flags[@]}"
)

# Messages go to standard error, so that a program's output can be piped.
if [ -t 2 ] && [ -z "${NO_COLOR:-}" ]; then
    bold=$'\e[1m' red=$'\e[31m' yellow=$'\e[33m' plain=$'\e[0m'
else
    bold='' red='' yellow='' plain=''
fi
say() { printf '%s==>%s %s\n' "$bold" "$plain" "$*" >&2; }
warn() { printf '%s==>%s %s\n' "$yellow" "$plain" "$*" >&2; }
die() { printf '%s==>%s %s\n' "$red" "$plain" "$*" >&2; exit 1; }

# Huge pages and a larger thread cache in malloc save the compiler and the simulator about a quarter of their CPU time.
fast_malloc=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864:glibc.malloc.tcache_count=4096

# tidied COMMAND…: runs a command of the Swift package manager, which leaves an empty folder behind for every process that
# it starts, with a folder for temporary files that is removed afterwards.
tidied() {
    local folder status=0
    folder=$(mktemp -d)
    GLIBC_TUNABLES="$fast_malloc" TMPDIR="$folder" "$@" || status=$?
    rm -rf "$folder"
    return "$status"
}

# as_root COMMAND…: runs it as root, through sudo where that takes it.
as_root() {
    if [ "$(id -u)" -eq 0 ]; then
        "$@"
    elif command -v sudo >/dev/null; then
        sudo "$@"
    else
        die "This needs root, and there is no sudo: $*"
    fi
}

# need_packages NAME…: installs the Debian packages of the list that are missing.
need_packages() {
    local missing=() name
    for name in "$@"; do
        dpkg-query -W -f '${Status}' "$name" 2>/dev/null | grep -q 'ok installed' || missing+=("$name")
    done
    [ ${#missing[@]} -eq 0 ] && return
    say "Installing ${missing[*]}"
    local install=(as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends)
    # The first attempt fails where the package lists have never been fetched or are out of date.
    "${install[@]}" "${missing[@]}" >&2 || {
        as_root apt-get update -q >&2
        "${install[@]}" "${missing[@]}" >&2
    } || die "The packages could not be installed: ${missing[*]}"
}

# need_python_packages FOLDER REQUIREMENTS: makes FOLDER a virtual environment with the packages that the file lists.
need_python_packages() {
    cmp -s "$2" "$1/requirements.txt" && return
    command -v python3 >/dev/null || need_packages python3
    need_packages python3-venv
    say "Installing Python packages into ${1##*/}"
    python3 -m venv "$1" && "$1/bin/pip" install --quiet --disable-pip-version-check -r "$2" &&
        cp "$2" "$1/requirements.txt"
}

need_swift() {
    command -v swift >/dev/null || die "Swift 6.3 is needed: no swift in PATH. See https://www.swift.org/install/linux/"
}

# need_build_tools: what compiling takes, beside Swift.
need_build_tools() {
    need_swift
    need_packages liblz4-dev libzstd-dev zlib1g-dev libyaml-dev libcrypt-dev libpcre2-dev libutf8proc-dev libstemmer-dev liburing-dev
}

# link_archives: has release builds take the archives of these libraries and not the shared ones, which whoever installs the
# program would need too: a folder that is searched first holds only archives.
link_archives() {
    local name archive
    mkdir -p "$release_libraries"
    for name in lz4 zstd z yaml crypt pcre2-8 pcre2-32 utf8proc stemmer uring stdc++; do
        archive=$(clang -print-file-name="lib$name.a")
        [ -e "$archive" ] || die "The static library lib$name.a is missing. Install the library's development package."
        ln -sf "$archive" "$release_libraries/"
    done
    for name in liblz4:lz4 libzstd:zstd zlib:z yaml-0.1:yaml libcrypt:crypt libpcre2-8:pcre2-8; do
        printf 'Name: %s\nDescription: The archive\nVersion: 1\nLibs: -L%s -l%s\nCflags:\n' \
            "${name%:*}" "$release_libraries" "${name#*:}" >"$release_libraries/${name%:*}.pc"
    done
}

# build_release [tls]: builds the release executable unless it is newer than all sources. It gets TLS if that is asked for now or
# was before.
build_release() {
    local stamp="$release_folder/martlet.built" tls="$release_folder/with-tls"
    mkdir -p "$release_folder"
    (
        # Several nodes may ask for TLS at the same time.
        flock 9
        [ "${1:-}" != tls ] || [ -e "$tls" ] || { rm -f "$stamp" && touch "$tls"; }
        if [ -x "$release_binaries/martlet" ] && [ -e "$stamp" ] &&
            [ -z "$(find "$root/Sources" "$root/Package.swift" -newer "$stamp" -print -quit)" ]; then
            exit
        fi
        need_build_tools
        link_archives
        . "$root/tools/progress.sh"
        if [ -e "$tls" ]; then
            say "Building martlet with TLS"
            unset MARTLET_WITHOUT_TLS
        else
            say "Building martlet without TLS, which is added on first use"
            export MARTLET_WITHOUT_TLS=1
        fi
        # The stamp is as old as the start of the build: what is edited meanwhile is built the next time.
        touch "$stamp.new"
        cd "$root"
        MARTLET_OWN_RELEASE=1 with_progress "$release_folder" tidied swift build "${release_flags[@]}" --product martlet ||
            die "The build of martlet failed."
        mv "$stamp.new" "$stamp"
    ) 9>"$release_folder/martlet.lock" </dev/null
}

# The build that tools/test and tools/simulate share: product code optimised, with assertions and planted bugs.
checked_folder="$root/.build-test"
checked_binaries="$checked_folder/debug"

# build_checked ARGUMENT…: brings that build up to date; the arguments go to swift build.
build_checked() {
    need_build_tools
    (cd "$root" && MARTLET_TEST_GATE=1 tidied swift build --scratch-path "$checked_folder" -debug-info-format none \
        -Xswiftc -use-ld=lld "${build_flags[@]}" "$@" >&2)
}

# is_open PORT [ADDRESS]: whether something accepts connections there, by default at 127.0.0.1.
is_open() {
    (exec 3<>"/dev/tcp/${2:-127.0.0.1}/$1") 2>/dev/null
}

# check SENTENCE COMMAND…: runs the command and says whether the sentence is true; what it printed is shown when it is not.
checks_passed=0
checks_failed=0
check() {
    local sentence=$1 output
    shift
    if output=$("$@" 2>&1); then
        checks_passed=$((checks_passed + 1))
        say "ok: $sentence"
    else
        checks_failed=$((checks_failed + 1))
        printf '%s==>%s FAILED: %s\n%s\n' "$red" "$plain" "$sentence" "$output" >&2
    fi
}

# within SECONDS COMMAND…: repeats a command until it succeeds. Only what the last attempt prints is seen.
within() {
    local end=$((SECONDS + $1))
    shift
    until "$@" >/dev/null 2>&1; do
        if [ "$SECONDS" -ge "$end" ]; then
            "$@"
            return
        fi
        sleep 0.2
    done
}

# checked: ends a script that checks, with the line that tools/test reads.
checked() {
    echo "$checks_passed passed, $checks_failed failed"
    [ "$checks_failed" -eq 0 ]
}

# need_root_and_namespaces SCRIPT ARGUMENT…: runs the script again through sudo where it is not root's; ends it with status 77
# where the machine does not let it make systems of its own.
need_root_and_namespaces() {
    if [ "$(id -u)" -ne 0 ]; then
        command -v sudo >/dev/null || { warn "Skipped: this needs root, and there is no sudo."; exit 77; }
        exec sudo --preserve-env=NO_COLOR "$@"
    fi
    need_packages iproute2 util-linux
    if ! unshare --mount --pid --fork --uts --ipc --net --cgroup true 2>/dev/null; then
        warn "Skipped: this machine does not allow namespaces (unshare)."
        exit 77
    fi
}
