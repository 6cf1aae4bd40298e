/** An ObjectStore in a directory, such as a second disk or a network file system. */
import { randomUUID } from "node:crypto";
import { link, mkdir, open, readdir, readFile, rename, rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { systemErrorCode } from "../../base/any-realm.ts";
import { CronosError, isCronosError, toCronosError } from "../../base/errors.ts";
import { RealDisk } from "../real-disk.ts";
import { OBJECT_BYTES_MAX } from "./object-store.ts";
import type { ObjectNames, ObjectStore } from "./object-store.ts";

/** A temporary file of this age was left by a crash. */
const LEFTOVER_MS = 86_400_000;
/** How file systems without hard links, such as SMB shares and exFAT, refuse one. */
const linkRefusals: ReadonlySet<unknown> = new Set(["EPERM", "ENOTSUP", "ENOSYS"]);

export class DirectoryObjectStore implements ObjectStore {
  readonly url: string;
  readonly #disk = new RealDisk();
  #swept: Promise<void> | undefined;

  /** The directory must exist. Otherwise an unmounted disk would look like an empty store. */
  constructor(directory: string) {
    this.url = directory;
  }

  create(name: string, bytes: Uint8Array): Promise<boolean> {
    const path = join(this.url, name);
    const temporary = join(this.url, "tmp", randomUUID());
    return this.#explained(async () => {
      for (const each of [path, temporary]) await this.#makeFolder(dirname(each));
      try {
        const file = await open(temporary, "wx", 0o600);
        await file
          .writeFile(bytes)
          .then(() => file.sync())
          .finally(() => file.close());
        await (this.#swept ??= removeLeftovers(temporary).catch(() => {}));
        if (!(await publish(temporary, path))) return false;
      } finally {
        await rm(temporary, { force: true });
      }
      await this.#disk.syncDirectory(dirname(path));
      return true;
    });
  }

  read(name: string): Promise<Buffer | undefined> {
    const path = join(this.url, name);
    return this.#explained(async () => {
      const found = await unlessMissing(stat(path));
      if (found === undefined) return undefined;
      if (found.size <= OBJECT_BYTES_MAX) return unlessMissing(readFile(path));
      throw new CronosError("CORRUPTION", `Object ${path} is damaged: it has ${found.size} bytes`);
    });
  }

  list(folder: string, after: string): Promise<ObjectNames> {
    return this.#explained(async () => {
      const names = await unlessMissing(readdir(join(this.url, folder)));
      if (names === undefined) await readdir(this.url);
      return { names: (names ?? []).filter((name) => name > after).sort(), hasMore: false };
    });
  }

  remove(name: string): Promise<void> {
    return this.#explained(() => rm(join(this.url, name), { force: true }));
  }

  async #makeFolder(path: string): Promise<void> {
    try {
      await mkdir(path, 0o700);
    } catch (error) {
      if (systemErrorCode(error) === "EEXIST") return;
      throw error;
    }
    await this.#disk.syncDirectory(this.url);
  }

  async #explained<T>(run: () => Promise<T>): Promise<T> {
    try {
      return await run();
    } catch (cause) {
      if (isCronosError(cause, "CORRUPTION")) throw cause;
      if (systemErrorCode(cause) === "ENOENT") {
        const text = `Directory ${this.url} does not exist: create or mount it`;
        throw new CronosError("NOT_FOUND", text, { cause });
      }
      const text = `Cannot use the directory ${this.url}: ${toCronosError(cause).message}`;
      throw new CronosError("UNAVAILABLE", text, { cause });
    }
  }
}

/** Ages are measured against a new file, because the clock of a file server may differ from ours. */
async function removeLeftovers(newFile: string): Promise<void> {
  const { mtimeMs: now } = await stat(newFile);
  for (const name of await readdir(dirname(newFile))) {
    const path = join(dirname(newFile), name);
    if (/^[\da-f-]{36}$/.test(name) && now - (await stat(path)).mtimeMs > LEFTOVER_MS)
      await rm(path);
  }
}

/** Gives a complete file its name, unless that is taken. */
async function publish(temporary: string, path: string): Promise<boolean> {
  try {
    await link(temporary, path);
  } catch (error) {
    if (systemErrorCode(error) === "EEXIST") return false;
    if (!linkRefusals.has(systemErrorCode(error))) throw error;
    if ((await unlessMissing(stat(path))) !== undefined) return false;
    await rename(temporary, path);
  }
  return true;
}

function unlessMissing<T>(reading: Promise<T>): Promise<T | undefined> {
  return reading.catch((error: unknown) => {
    if (systemErrorCode(error) === "ENOENT") return undefined;
    throw error;
  });
}
