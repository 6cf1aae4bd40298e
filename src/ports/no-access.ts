/** Why this process may not use a file: whose it is, and what helps. */
import { stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { systemCode } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";

/** The error that names the owner; undefined if another account's file is not the reason. */
export async function noAccessError(
  thrown: unknown,
  directory: string,
): Promise<CronosError | undefined> {
  const code = systemCode(thrown);
  const own = process.getuid?.();
  if ((code !== "EACCES" && code !== "EPERM") || own === undefined) return undefined;
  const { path = directory } = thrown as { readonly path?: string };
  const { at, owner } = await nearestOwner(resolve(path));
  if (owner === undefined || owner === own) return undefined;
  const whose = `${at} belongs to user ${owner}, but this process runs as user ${own}`;
  const advice = "run it as that user, or change the owner of all files with chown -R";
  return new CronosError("INVALID_ARGUMENT", `Permission denied: ${whose}: ${advice}`, {
    cause: thrown,
    details: { path: at },
  });
}

/** The owner of the path, or of the nearest directory above it that can be looked at. */
async function nearestOwner(path: string): Promise<{ at: string; owner: number | undefined }> {
  for (let at = path; ; at = dirname(at)) {
    const owner = await stat(at).then(
      ({ uid }) => uid,
      () => undefined,
    );
    if (owner !== undefined || at === dirname(at)) return { at, owner };
  }
}
