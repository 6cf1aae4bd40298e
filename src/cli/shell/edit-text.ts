/** Lets the user change a text in the editor of their choice. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { decodeUserText } from "../../base/plain-text.ts";
import { currentPlatform } from "../../ports/platform.ts";
import { usageError } from "./failures.ts";
import type { ShellSession } from "./session.ts";

/**
 * Returns the edited text. Throws if the editor exits with an error, which is also how users
 * cancel.
 */
export async function editInExternalEditor(
  { machine, keyboard }: ShellSession,
  text: string,
): Promise<string> {
  const { hasUnixShell } = currentPlatform();
  const usual = hasUnixShell ? "vi" : "notepad";
  const editor = machine.env["VISUAL"] || machine.env["EDITOR"] || usual;
  // mkdtemp() creates a directory that only the current user can read.
  const folder = await mkdtemp(join(tmpdir(), "cronosdb-"));
  const file = join(folder, "command.sql");
  try {
    await writeFile(file, text === "" ? "" : `${text}\n`);
    keyboard.close();
    // Run the editor through a shell, as git does, because $EDITOR may include flags.
    const child = hasUnixShell
      ? spawn("/bin/sh", ["-c", `${editor} "$1"`, editor, file], { stdio: "inherit" })
      : spawn(`${editor} "${file}"`, { shell: true, stdio: "inherit" });
    const [status] = (await once(child, "exit")) as [number | null];
    if (status !== 0)
      throw usageError(`${editor} failed, so nothing was run; set EDITOR to use another editor`);
    return decodeUserText(await readFile(file), "What was edited");
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
