/** Explains permission errors by naming the file's owner and suggesting a fix. */
import { stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { systemErrorCode } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";

/**
 * Returns an error that names the file's owner, or undefined if ownership did not cause `thrown`.
 */
export async function fileOwnershipError(
  thrown: unknown,
  directory: string,
): Promise<CronosError | undefined> {
  const code = systemErrorCode(thrown);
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

/** Returns the owner of the path, or of its nearest ancestor on which stat() succeeds. */
async function nearestOwner(path: string): Promise<{ at: string; owner: number | undefined }> {
  for (let at = path; ; at = dirname(at)) {
    const owner = await stat(at).then(
      ({ uid }) => uid,
      () => undefined,
    );
    if (owner !== undefined || at === dirname(at)) return { at, owner };
  }
}
