/** The command `completion`, which prints a shell script that completes commands and options. */
import { Command as CommanderCommand } from 'commander';
import { type Command, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { helpAllFlag } from '../frame/help.ts';

/** The words that can follow a command: its subcommands, or else its flags. */
type Completions = readonly (readonly [command: string, words: string])[];

const globalFlags = `--json --quiet --verbose --no-color --help ${helpAllFlag}`;

export function completion(allCommands: () => Promise<readonly Command[]>): Command {
  return defineCommand({
    name: 'completion',
    summary: 'Print a script that makes your shell complete commands and options.',
    examples: [
      [
        'anwansi completion bash > ~/.anwansi.bash',
        'Then add `source ~/.anwansi.bash` to ~/.bashrc.',
      ],
    ],
    arguments: { shell: { kind: 'text', describe: 'bash, zsh or fish.' } },
    run: async ({ output }, { shell }) => {
      const write = scripts.get(shell);
      if (write === undefined)
        throw usageError(`there is no completion for ${shell}`, 'Choose bash, zsh or fish.');
      const program = new CommanderCommand();
      for (const command of await allCommands()) command.register(program, String, () => undefined);
      const script = write(completionsOf(program, ''));
      output.result({ script }, script);
    },
  });
}

/** Subcommands come before their parent, because the scripts use the first prefix that matches. */
function completionsOf({ commands, options }: CommanderCommand, prefix: string): Completions {
  const words = [
    ...commands.map((one) => one.name()),
    ...options.filter(({ hidden }) => !hidden).map(({ long }) => long),
  ];
  return [
    ...commands.flatMap((one) => completionsOf(one, `${prefix}${one.name()} `)),
    [prefix, words.join(' ')],
  ];
}

/** If nothing is offered, `-o default` completes file names. */
function bashScript(completions: Completions): string {
  return `_anwansi() {
  local typed='' offered word at current=\${COMP_WORDS[COMP_CWORD]}
  for ((at = 1; at < COMP_CWORD; at++)); do
    [[ \${COMP_WORDS[at]} == -* ]] || typed+="\${COMP_WORDS[at]} "
  done
  case "\${typed#help }" in
${completions.map(([prefix, words]) => `    '${prefix}'*) offered='${words}' ;;`).join('\n')}
  esac
  COMPREPLY=()
  for word in $offered ${globalFlags}; do
    [[ $word != "$current"* || ($word == -* && $current != -*) ]] || COMPREPLY+=("$word")
  done
}
complete -o default -F _anwansi anwansi`;
}

function fishScript(completions: Completions): string {
  return `function __anwansi_words
  set -l typed (commandline -opc | string match -v -- '-*')
  switch "$typed[2..] "
${completions.map(([prefix, words]) => `    case '${prefix}*'\n      string split -n -- ' ' '${words} ${globalFlags}'`).join('\n')}
  end
end
complete -c anwansi -a '(__anwansi_words)'`;
}

const scripts = new Map<string, (completions: Completions) => string>([
  ['bash', bashScript],
  ['zsh', (completions) => `autoload -Uz bashcompinit && bashcompinit\n${bashScript(completions)}`],
  ['fish', fishScript],
]);
