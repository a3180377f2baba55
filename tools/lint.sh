# shellcheck shell=bash disable=SC2154
# The part `lint` of tools/test, which sources this and defines the variables used here. A linter that is missing or
# crashes fails the run, like a finding.

lint_environment="$root/.venv-lint"

# lint_files EXTENSION [INTERPRETER]: the files with that extension or interpreter, except those in conf/lint/exempt.
lint_files() {
    local file
    git -C "$root" ls-files --cached --others --exclude-standard | { grep -vxFf "$root/conf/lint/exempt" || true; } |
        while IFS= read -r file; do
            [ -f "$root/$file" ] || continue
            case "${file##*/}" in
                *."$1") echo "$file" ;;
                *.*) ;;
                *) if [ -n "${2:-}" ] && head -n 1 "$root/$file" | grep -aqE "^#!.*[/ ]$2\$"; then echo "$file"; fi ;;
            esac
        done
}

lint_swift() {
    local output status=0 findings
    output=$(swift format lint --parallel --recursive Package.swift Sources Tests 2>&1) || status=$?
    # Long lines are left to TidyTests, which knows that a string literal cannot be broken.
    findings=$(grep -E ': (warning|error): ' <<<"$output" | grep -v '\[LineLength\]') || true
    if [ "$status" -ne 0 ]; then
        printf '%s\n' "$output" >&2
        warn "swift format ended with status $status."
        return 1
    fi
    [ -n "$findings" ] || return 0
    printf '%s\n' "$findings" >&2
    warn "To fix most of this, run: swift format --in-place --parallel --recursive Sources Tests"
    return 1
}

lint_shell() {
    local files
    mapfile -t files < <(lint_files sh '(ba)?sh')
    need_packages shellcheck
    shellcheck --version >/dev/null || return 1
    [ ${#files[@]} -eq 0 ] || shellcheck "${files[@]}" >&2
}

lint_python() {
    local files sources=() file
    mapfile -t files < <(lint_files py 'python3?')
    need_python_packages "$lint_environment" "$root/conf/lint/requirements.txt" || return 1
    "$lint_environment/bin/ruff" --version >/dev/null && "$lint_environment/bin/mypy" --version >/dev/null || return 1
    [ ${#files[@]} -gt 0 ] || return 0
    "$lint_environment/bin/ruff" check --quiet --no-cache --config conf/lint/ruff.toml "${files[@]}" >&2 || return 1
    for file in "${files[@]}"; do
        [[ "$file" == Tests/* ]] || sources+=("$file")
    done
    [ ${#sources[@]} -eq 0 ] ||
        "$lint_environment/bin/mypy" --strict --scripts-are-modules --cache-dir /dev/null \
            --follow-imports silent --untyped-calls-exclude indexes "${sources[@]}" >&2
}

lint_c() {
    local files
    mapfile -t files < <(lint_files c; lint_files h; lint_files cpp)
    [ ${#files[@]} -gt 0 ] || return 0
    need_packages cppcheck
    cppcheck --quiet --error-exitcode=1 --enable=warning,style,performance,portability --inline-suppr "${files[@]}" >&2
}

lint_javascript() {
    local files
    mapfile -t files < <(lint_files js node)
    [ ${#files[@]} -gt 0 ] || return 0
    need_packages eslint
    NODE_PATH=/usr/share/nodejs eslint --format unix --no-eslintrc --config conf/lint/eslint.json "${files[@]}" >&2
}

run_lint() {
    local linter passed=0 failed=0
    need_swift
    say "Linting Swift, shell, Python, C and JavaScript"
    for linter in lint_swift lint_shell lint_python lint_c lint_javascript; do
        if (cd "$root" && "$linter"); then passed=$((passed + 1)); else failed=$((failed + 1)); fi
    done
    part lint "$passed" "$failed"
}
