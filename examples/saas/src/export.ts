/** An export runs in a worker, while the web process waits for its result. */
import { defineJob, PermanentError } from "cronosdb";
import type { Database } from "cronosdb";
import type { Note, User } from "./model.ts";

const exportJob = defineJob<{ user: string }, string[]>("export", { retry: { attempts: 3 } });

export async function exportNotes(db: Database, user: string): Promise<string[]> {
  const handle = await db.jobs.add(exportJob, { user });
  return handle.result({ signal: AbortSignal.timeout(60_000) });
}

export function workOnExports(db: Database): void {
  db.jobs.work(exportJob, { concurrency: 4 }, async ({ user }) => {
    const account = await db.bucket<User>("users").findOne({ _id: user });
    if (!account) throw new PermanentError(`No user ${user}`);
    const notes = await db.bucket<Note>("notes").find({ user }).toArray();
    // A result can have 1 MiB. Upload a larger export, and return its URL.
    return notes.map(({ text }) => text);
  });
}
