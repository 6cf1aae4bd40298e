/** Runs a server and the `cronosdb` command-line client in this process. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { ShellMachine } from "./shell-machine.ts";
import type { MachineOptions } from "./shell-machine.ts";
import { startInProcessServer } from "./in-process-server.ts";

export async function shellFixture(t: TestContext, flags: Record<string, string> = {}) {
  const server = await startInProcessServer(t, flags);
  // Disable the timeout of tab completion, which a slow machine could exceed.
  t.mock.method(AbortSignal, "timeout", () => new AbortController().signal);
  const machine = (options: MachineOptions = {}): ShellMachine => {
    return new ShellMachine({ ...options, env: { CRONOS_URL: server.http, ...options.env } });
  };
  const ended = async (on: ShellMachine, args: readonly string[]) => {
    const status = await on.run(...args);
    return { status, stdout: on.written.stdout, stderr: on.written.stderr };
  };
  /** Runs a subcommand with piped output. Arguments given as a string are split at spaces. */
  const cronosdb = (args: string | readonly string[], options?: MachineOptions) => {
    return ended(machine(options), typeof args === "string" ? args.split(" ") : args);
  };
  /** Runs a subcommand, asserts that it succeeds, and returns its standard output. */
  const output = async (args: string | readonly string[]): Promise<string> => {
    const { status, stdout, stderr } = await cronosdb(args);
    assert.equal(status, 0, stderr);
    return stdout;
  };
  const json = async (args: string): Promise<Record<string, unknown>[]> => {
    const lines = (await output(`${args} --json`)).split("\n").slice(0, -1);
    return lines.map((line) => JSON.parse(line));
  };
  const api = async (method: string, path: string, body: object = {}): Promise<unknown> => {
    const headers = { "content-type": "application/json" };
    const url = `${server.http}/api/v1/${path}`;
    const answer = await fetch(url, { method, headers, body: JSON.stringify(body) });
    const text = await answer.text();
    assert.ok(answer.ok, text);
    return JSON.parse(text);
  };
  return {
    server,
    machine,
    cronosdb,
    output,
    json,
    api,
    ids: async (args: string) => (await json(args)).map(({ id }) => id).sort(),
    script(text: string | Buffer, ...args: readonly string[]) {
      const on = machine();
      on.stdin.end(text);
      return ended(on, ["shell", ...args]);
    },
    /** Starts the interactive shell with times in UTC, and waits for the first prompt. */
    async prompt(
      { env = {}, size = { columns: 200, rows: 50 } }: MachineOptions = {},
      ...args: string[]
    ) {
      const terminal = machine({ env, size });
      const status = terminal.run("shell", "--tz", "UTC", ...args);
      t.after(() => (terminal.stdin.end(), status));
      await terminal.waitForOutput(/> $/);
      return Object.assign(terminal, { status });
    },
    /** Creates dead letters in the group "mailer". `errors` maps each event id to its error. */
    async bury(topic: string, errors: Readonly<Record<string, string>>): Promise<void> {
      await api("PUT", `topics/${topic}`, { maxAttempts: 1 });
      for (const [id, error] of Object.entries(errors)) {
        await api("POST", `topics/${topic}/events`, { id, payload: id });
        const take = `EVENT.TAKE ${topic} GROUP mailer BLOCK 0`;
        const [[delivery]] = JSON.parse(await output(["shell", "--json", "-c", take]));
        await api("POST", `deliveries/${delivery}/nack`, { error });
      }
    },
  };
}

export type ShellFixture = Awaited<ReturnType<typeof shellFixture>>;
