/** What an action has done, or why it has not. */
import { signal } from "@preact/signals";
import { toApiError } from "../api/request.ts";
import { changed } from "./poll.ts";

const SHOWN_MS = 6000;

export const notice = signal<{ readonly text: string; readonly isError: boolean } | undefined>(
  undefined,
);

export function tell(text: string): void {
  if (text === "") return;
  const told = (notice.value = { text, isError: false });
  setTimeout(() => notice.peek() === told && (notice.value = undefined), SHOWN_MS);
}

/** For a change that needs no dialog. An error stays until it is closed. */
export async function act(work: Promise<unknown>, done: string): Promise<void> {
  try {
    await work;
    tell(done);
  } catch (error) {
    notice.value = { text: toApiError(error).message, isError: true };
  }
  changed();
}
