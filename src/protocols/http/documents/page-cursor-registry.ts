/**
 * Keeps the cursors of paged queries open between requests, so that all pages come from one
 * snapshot.
 *
 *   held ── the next page is requested ──> taken ── more remains ──> held, under a new token
 *   held ── idle for a minute, 1000 newer cursors, or shutdown ──> closed
 */
import { CronosError } from "../../../base/errors.ts";
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import type { DocumentCursor } from "../../../engine/documents/documents-api.ts";
import type { SessionCallContext } from "../../../engine/sessions/call-context.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import { CursorRegistry } from "../../cursors/cursor-registry.ts";
import type { Caller } from "./caller.ts";

const CURSORS_MAX = 1000;
const IDLE_MS_MAX = 60_000;
/** The number of random bytes in a page token, enough to make it unguessable. */
const TOKEN_BYTES = 15;
/** The size limit of a page, needed because a whole page is buffered in memory. */
const PAGE_BYTES_MAX = 4 * 1024 * 1024;

/** The caller of a query, and the session context in which its documents are read. */
export interface CursorOwner {
  readonly caller: Caller;
  readonly context: Pick<SessionCallContext, "settled">;
}

/** A query whose documents come in pages. */
export interface PagedQuery {
  readonly bucket: string;
  readonly cursor: DocumentCursor;
  readonly place: CursorOwner;
  readonly pageSize: number;
  /** Documents that were read to see whether there is a next page. */
  readonly ahead: readonly Buffer[];
}

export interface DocumentPage {
  readonly documents: readonly Buffer[];
  /** The token of the next page, or undefined on the last page. */
  readonly next: string | undefined;
}

export class PageCursorRegistry {
  readonly #random: Random;
  readonly #held: CursorRegistry<string, PagedQuery>;

  constructor({ clock, random }: { readonly clock: Clock; readonly random: Random }) {
    this.#random = random;
    this.#held = new CursorRegistry(clock, {
      countMax: CURSORS_MAX,
      idleMs: IDLE_MS_MAX,
      close: ({ cursor }) => cursor.close(),
    });
  }

  /** Continues a query of the same user, namespace and bucket. */
  take(name: string, owner: CursorOwner, bucket: string): PagedQuery {
    const held = this.#held.get(name);
    const isOwn =
      held?.bucket === bucket &&
      held.place.caller.namespace === owner.caller.namespace &&
      held.place.caller.account === owner.caller.account;
    if (held === undefined || !isOwn) {
      if (!/^[\w-]{20}$/.test(name))
        throw invalidFieldError("after", name, "a page token from next");
      const text =
        "Page token has expired after a minute, or was already used: start from the first page";
      throw new CronosError("NOT_FOUND", text);
    }
    this.#held.take(name);
    return held;
  }

  /** Reads a page, and keeps the cursor open if documents remain. */
  async page(query: PagedQuery): Promise<DocumentPage> {
    const { cursor, place, pageSize, ahead } = query;
    try {
      const documents = [...ahead];
      let bytes = ahead.reduce((sum, { length }) => sum + length, 0);
      const hasCapacity = (): boolean => documents.length < 2 || bytes < PAGE_BYTES_MAX;
      // Read one extra document to find out whether there is a next page.
      while (!cursor.isExhausted && documents.length <= pageSize && hasCapacity()) {
        const count = pageSize + 1 - documents.length;
        for (const document of await cursor.next(count, Math.max(1, PAGE_BYTES_MAX - bytes))) {
          documents.push(document);
          bytes += document.length;
        }
      }
      await place.context.settled();
      const isLast = cursor.isExhausted && documents.length <= pageSize;
      if (isLast) cursor.close();
      const count = isLast ? documents.length : Math.min(pageSize, documents.length - 1);
      const rest = { ...query, ahead: documents.slice(count) };
      return { documents: documents.slice(0, count), next: isLast ? undefined : this.#hold(rest) };
    } catch (error) {
      cursor.close();
      throw error;
    }
  }

  close(): void {
    this.#held.endAll();
  }

  #hold(query: PagedQuery): string {
    const name = Buffer.from(this.#random.bytes(TOKEN_BYTES)).toString("base64url");
    this.#held.add(name, query);
    return name;
  }
}
