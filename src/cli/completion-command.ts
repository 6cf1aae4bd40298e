/**
 * Defines `cronosdb completion`, which prints completion scripts for bash, zsh and fish, and the
 * hidden command that those scripts call.
 */
import { Argument, Command } from "commander";
import type { CliProcessContext } from "./shell-command.ts";

const shells = ["bash", "zsh", "fish"] as const;

const help = `
bash  in ~/.bashrc:                 source <(cronosdb completion bash)
zsh   in ~/.zshrc, after compinit:  source <(cronosdb completion zsh)
fish  once:  cronosdb completion fish > ~/.config/fish/completions/cronosdb.fish`;

export function completionCommand({ machine }: CliProcessContext): Command {
  return new Command("completion")
    .description("Print a shell completion script for commands, topics and groups")
    .addArgument(new Argument("<shell>", "Your shell").choices(shells))
    .addHelpText("after", help)
    .exitOverride()
    .action(async (shell: (typeof shells)[number]) => {
      const { completionScripts } = await import("./shell/completion-scripts.ts");
      machine.stdout.write(completionScripts[shell]);
    });
}

/** Creates the hidden command that the completion scripts run when the user presses Tab. */
export function completionCandidatesCommand(
  { machine }: CliProcessContext,
  program: Command,
): Command {
  return new Command("candidates").argument("[words...]").action(async (args: string[]) => {
    const { completeArguments } = await import("./shell/complete-arguments.ts");
    const found = await completeArguments(machine, program, args);
    machine.stdout.write(found.map((each) => `${each}\n`).join(""));
  });
}
