/** Notifications that report the success or failure of a user action. */
import { signal } from "@preact/signals";
import { toApiError } from "../api/request.ts";
import { refreshAfterMutation } from "./poll.ts";

const SHOWN_MS = 6000;

export const notice = signal<{ readonly text: string; readonly isError: boolean } | undefined>(
  undefined,
);

export function showNotice(text: string): void {
  if (text === "") return;
  const told = (notice.value = { text, isError: false });
  setTimeout(() => notice.peek() === told && (notice.value = undefined), SHOWN_MS);
}

/** Awaits an action, shows its outcome and refreshes the page. An error stays until dismissed. */
export async function runWithNotice(work: Promise<unknown>, done: string): Promise<void> {
  try {
    await work;
    showNotice(done);
  } catch (error) {
    notice.value = { text: toApiError(error).message, isError: true };
  }
  refreshAfterMutation();
}
