/** Where a continuous backup is kept, and how it is encrypted. */
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { CronosError } from "../../../base/errors.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { redactUrlSecrets } from "../../../base/redact-url.ts";
import type { Clock } from "../../../ports/clock.ts";
import { DirectoryObjectStore } from "../../../ports/objects/directory-object-store.ts";
import type { ObjectStore } from "../../../ports/objects/object-store.ts";
import { resolveS3Location } from "../../../ports/objects/s3-location.ts";
import type { S3Location, S3Options } from "../../../ports/objects/s3-location.ts";
import { RealRandom } from "../../../ports/real-random.ts";
import type { ArchiveDependencies } from "./archive.ts";
import { ObjectCodec } from "./object-codec.ts";

export const BACKUP_DEFAULTS = { intervalMs: 10_000, keep: 7 } as const;
const KEY_LENGTH_MIN = 16;

export interface BackupTarget {
  /** A bucket, or the absolute path of a directory. */
  readonly location: S3Location | string;
  readonly key: string | undefined;
}

export interface BackupTargetOptions {
  readonly url: string;
  readonly key?: string | undefined;
  readonly s3?: S3Options | undefined;
}

/** Throws INVALID_ARGUMENT. It does not contact the store. */
export function resolveBackupTarget({ url, key, s3 = {} }: BackupTargetOptions): BackupTarget {
  if (key !== undefined && key.trim().length < KEY_LENGTH_MIN) {
    const advice = "`openssl rand -hex 32` makes a good one";
    const text = `The backup key must have at least ${KEY_LENGTH_MIN} characters: ${advice}`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  const location = /^s3:/i.test(url) ? resolveS3Location(url, s3) : directoryOf(url);
  // A key that was read from a file often ends with a line break.
  return { location, key: key?.trim() };
}

function directoryOf(url: string): string {
  const isUrl = /^[a-z][a-z\d+.-]+:\/\//i.test(url);
  const path = isUrl ? tryOrUndefined(() => fileURLToPath(url)) : url;
  if (path !== undefined && path !== "") return resolve(path);
  const shown = JSON.stringify(redactUrlSecrets(url));
  const expected = "s3://bucket/prefix or a directory; give an http address as the S3 endpoint";
  throw new CronosError("INVALID_ARGUMENT", `Invalid backup URL ${shown}: expected ${expected}`);
}

export async function connectToTarget(
  { location, key }: BackupTarget,
  { clock, warn }: { readonly clock: Clock; warn(message: string): void },
): Promise<ArchiveDependencies> {
  let store: ObjectStore;
  if (typeof location === "string") store = new DirectoryObjectStore(location);
  else {
    const { S3ObjectStore } = await import("../../../ports/objects/s3-object-store.ts");
    store = new S3ObjectStore(location, { warn });
  }
  return { store, clock, codec: new ObjectCodec(key, new RealRandom()) };
}
