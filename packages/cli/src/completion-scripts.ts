/**
 * What shells are taught by `completion SHELL`: to ask the program itself, with the words typed so far, for what may
 * come next (see completion.ts). Each script takes the part of the answers that fits and offers files where the answer
 * allows it.
 */

import type { Command, Invocation } from "./command.js";
import { completeCommand, completeWithoutDescriptions } from "./completion.js";
import { ExitCode, ExitError } from "./exit.js";

const scripts = { bash, zsh, fish, powershell } as const;
const shells = Object.keys(scripts) as readonly (keyof typeof scripts)[];

/** The command `completion` of the tool `program`. */
export function makeCompletionCommand<Context extends Invocation>(program: string, group?: string): Command<Context> {
  return {
    name: "completion",
    usage: `[${shells.join("|")}]`,
    flagsUnsaid: true,
    short: "Generate completion script",
    long: `Prints a script that completes commands and flags of ${program} with the Tab key. For this session:

  bash         source <(${program} completion bash)
  zsh          source <(${program} completion zsh)
  fish         ${program} completion fish | source
  powershell   ${program} completion powershell | Out-String | Invoke-Expression

For all sessions, write it to where your shell looks for such scripts:

  bash         /etc/bash_completion.d/${program}
  zsh          a directory of $fpath, as _${program}; needs "autoload -U compinit; compinit" in ~/.zshrc
  fish         ~/.config/fish/completions/${program}.fish
  powershell   a file that your $PROFILE runs`,
    ...(group === undefined ? {} : { group }),
    firstArguments: shells,
    refuse: (args) => {
      if (args.length !== 1) return `accepts 1 arg(s), received ${args.length}`;
      return shells.some((shell) => shell === args[0])
        ? undefined
        : `invalid argument ${JSON.stringify(args[0])} for "${program} completion"`;
    },
    run: async ({ args, io }) => {
      const shell = shells.find((name) => name === args[0]);
      if (shell === undefined) throw new ExitError(ExitCode.error, `no script for ${args[0]}`);
      io.out(scripts[shell](program));
    },
  };
}

function bash(program: string): string {
  return `# bash completion for ${program}
_${program}_complete() {
    local typed="\${COMP_LINE:0:COMP_POINT}" current="\${COMP_WORDS[COMP_CWORD]}" output word
    local -a words
    read -ra words <<<"$typed"
    [[ $typed == *[[:space:]] ]] && words+=("")
    # bash takes "=" for a word of its own.
    [[ $current == "=" ]] && current=""
    output=$("\${words[0]}" ${completeWithoutDescriptions} "\${words[@]:1}" 2>/dev/null) || return
    COMPREPLY=()
    while IFS= read -r word; do
        [[ $word != :* && $word == "$current"* ]] && COMPREPLY+=("$word")
    done <<<"$output"
    (( \${output##*:} & 4 )) && compopt +o default
    return 0
}
complete -o default -F _${program}_complete ${program}
`;
}

function zsh(program: string): string {
  return `#compdef ${program}
# zsh completion for ${program}
_${program}() {
    local -a output choices
    local line
    output=("\${(@f)$("\${words[1]}" ${completeCommand} "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
    for line in "\${(@)output[1,-2]}"; do
        if [[ $line == *$'\\t'* ]]; then
            choices+=("\${\${line%%$'\\t'*}//:/\\\\:}:\${line#*$'\\t'}")
        else
            choices+=("\${line//:/\\\\:}")
        fi
    done
    [[ $PREFIX == -*=* ]] && compset -P '*='
    (( \${#choices} )) && _describe '${program}' choices && return
    (( \${output[-1]#:} & 4 )) || _files
}
if [[ \${funcstack[1]} == _${program} ]]; then
    _${program} "$@"
else
    compdef _${program} ${program}
fi
`;
}

function fish(program: string): string {
  return `# fish completion for ${program}
function __${program}_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    test (count $current) -eq 0; and set current ''
    set -l output ($words[1] ${completeCommand} $words[2..] $current 2>/dev/null)
    or return
    set -l flag (string match -r -- '^-[^=]*=' $current)
    for line in $output[1..-2]
        echo "$flag$line"
    end
    if test (count $output) -eq 1; and test "$output[1]" = ':0'
        __fish_complete_path $current
    end
end
complete -c ${program} -f -a '(__${program}_complete)'
`;
}

function powershell(program: string): string {
  return `# PowerShell completion for ${program}
Register-ArgumentCompleter -Native -CommandName '${program}' -ScriptBlock {
    param($current, $line, $position)
    $words = @($line.CommandElements | Where-Object { $_.Extent.StartOffset -lt $position } | ForEach-Object { $_.Extent.Text })
    $before = @($words | Select-Object -Skip 1)
    # An empty word is lost before version 7.3 unless it is quoted, and has its quotes with it from then on.
    if ($current -eq '') { $before += if ($PSNativeCommandArgumentPassing -in $null, 'Legacy') { '""' } else { '' } }
    $output = @(& $words[0] ${completeCommand} @before 2>$null)
    $flag = if ($current -match '^(-[^=]*=)') { $Matches[1] } else { '' }
    $output | Select-Object -SkipLast 1 | ForEach-Object {
        $word, $about = $_ -split "\`t", 2
        if (-not $about) { $about = $word }
        if ("$flag$word".StartsWith($current)) {
            [System.Management.Automation.CompletionResult]::new("$flag$word", $word, 'ParameterValue', $about)
        }
    }
}
`;
}
