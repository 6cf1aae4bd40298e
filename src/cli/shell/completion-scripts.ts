/**
 * Contains the completion scripts for bash, zsh and fish. Each script passes the words up to the
 * cursor to `cronosdb candidates` and offers the lines that it prints. The output ":files" requests
 * file name completion.
 */

export const completeFilesMarker = ":files";

const bash = String.raw`# In ~/.bashrc: source <(cronosdb completion bash)
_cronosdb() {
  local line="@{COMP_LINE:0:COMP_POINT}" words candidate
  # Not COMP_WORDS, which is also split at the colons of addresses and names.
  read -a words <<< "$line"
  [[ $line == *[[:space:]] && $line != *\\[[:space:]] ]] && words+=("")
  local begun="@{words[@{#words[@]}-1]}" kept=""
  # bash replaces only what follows the last colon or equals sign.
  [[ $begun == *[:=]* && $2 != *[:=]* ]] && kept="@{begun%"@{begun##*[:=]}"}"
  COMPREPLY=()
  while IFS= read -r candidate; do
    if [[ $candidate == "${completeFilesMarker}" ]]; then
      compopt -o default 2>/dev/null
    else
      COMPREPLY+=("$(printf %q "@{candidate#"$kept"}")")
    fi
  done < <("@{words[0]}" candidates -- "@{words[@]:1}" 2>/dev/null)
}
complete -F _cronosdb cronosdb
`;

const zsh = String.raw`#compdef cronosdb
# In ~/.zshrc, after compinit: source <(cronosdb completion zsh)
_cronosdb() {
  local -a candidates
  candidates=(@{(f)"$("@{words[1]}" candidates -- "@{(@Q)words[2,CURRENT-1]}" \
    "@{(Q)PREFIX}" 2>/dev/null)"})
  if [[ $candidates[1] == "${completeFilesMarker}" ]]; then
    _files
  else
    compadd -a candidates
  fi
}
# As a file in $fpath it is loaded at the first Tab, and must complete at once.
if [[ $funcstack[1] == _cronosdb ]]; then _cronosdb "$@"; else compdef _cronosdb cronosdb; fi
`;

const fish = String.raw`# Save this as ~/.config/fish/completions/cronosdb.fish
function __cronosdb_complete
    set -l words (commandline --current-process --tokenize --cut-at-cursor)
    set -l token (commandline --current-token --cut-at-cursor)
    set -l begun (string unescape -- "$token")
    set -l candidates ($words[1] candidates -- $words[2..] "$begun" 2>/dev/null)
    if test "$candidates[1]" = "${completeFilesMarker}"
        __fish_complete_path "$token"
    else
        string join -- \n $candidates
    end
end
complete --command cronosdb --no-files --arguments "(__cronosdb_complete)"
`;

/**
 * The scripts are written with "@{" for the shells' "${", which a template literal would
 * interpolate.
 */
export const completionScripts = {
  bash: bash.replaceAll("@{", "${"),
  zsh: zsh.replaceAll("@{", "${"),
  fish,
} as const;
