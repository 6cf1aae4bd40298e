/**
 * Modal dialogs with a form. The submit button names the action, and errors appear in the dialog.
 */
import { signal, useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { ApiError, toApiError } from "../api/request.ts";
import { showNotice } from "../state/notices.ts";
import { refreshAfterMutation } from "../state/poll.ts";
import { Button } from "./button.tsx";
import { Field } from "./fields.tsx";
import { ErrorMessage } from "./layout.tsx";

/** To change more than this many items, the user must type the count as confirmation. */
const TYPED_CONFIRMATION_THRESHOLD = 100;

export const currentDialog = signal<ComponentChildren>(undefined);

export function openDialog(content: ComponentChildren): void {
  currentDialog.value = content;
}

export function closeDialog(): void {
  currentDialog.value = undefined;
}

/** Returns the value of the form field with the given name. */
export type FormValueGetter = (name: string) => string;

interface DialogProps {
  readonly title: string;
  readonly children?: ComponentChildren;
  /** The label of the submit button. Without it, the dialog is only informational. */
  readonly action?: string | undefined;
  readonly isDanger?: boolean;
  /** A name that the user must type to confirm, or the number of affected items. */
  readonly confirm?: string | number | undefined;
  /** Performs the action and resolves with a success message, or with "" to show none. */
  readonly onSubmit?: (form: FormValueGetter) => Promise<string>;
}

export function Dialog({ title, children, action, isDanger, confirm, onSubmit }: DialogProps) {
  const error = useSignal<ApiError>();
  const isBusy = useSignal(false);
  const word =
    typeof confirm !== "number"
      ? confirm
      : confirm > TYPED_CONFIRMATION_THRESHOLD
        ? `${confirm}`
        : undefined;
  const submit = async (element: HTMLFormElement): Promise<void> => {
    if (isBusy.value || action === undefined || onSubmit === undefined) return;
    const data = new FormData(element);
    const shown = currentDialog.peek();
    const form: FormValueGetter = (name) => String(data.get(name) ?? "");
    isBusy.value = true;
    try {
      const typed =
        typeof confirm === "number" ? form("confirm").replaceAll(/\s/g, "") : form("confirm");
      if (word !== undefined && typed !== word) throw new ApiError("", `Type ${word} to confirm`);
      showNotice(await onSubmit(form));
      if (currentDialog.peek() === shown) closeDialog();
      refreshAfterMutation();
    } catch (thrown) {
      error.value = toApiError(thrown);
    }
    isBusy.value = false;
  };
  return (
    <Modal title={title}>
      <form
        onInput={() => (error.value = undefined)}
        onSubmit={(event) => {
          event.preventDefault();
          void submit(event.currentTarget);
        }}
      >
        {children}
        {word !== undefined && <Field label={`Type ${word}`} name="confirm" />}
        {error.value && <ErrorMessage error={error.value} />}
        <div class="actions">
          <Button onClick={closeDialog}>Close</Button>
          {action !== undefined && (
            <button class={isDanger ? "danger" : "primary"} aria-busy={isBusy.value}>
              {action}
            </button>
          )}
        </div>
      </form>
    </Modal>
  );
}

interface Question extends Pick<DialogProps, "title" | "confirm"> {
  readonly action: string;
  /** A description of the action's consequences. */
  readonly text?: string;
}

/** Opens a confirmation dialog for an action that cannot be undone. */
export function confirmAction({ text, ...question }: Question, work: () => Promise<string>): void {
  openDialog(
    <Dialog {...question} isDanger onSubmit={work}>
      {text && <p>{text}</p>}
    </Dialog>,
  );
}

export function Modal({ title, children }: Pick<DialogProps, "title" | "children">) {
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const opener = document.activeElement;
    element.current?.showModal();
    return () =>
      void setTimeout(() => {
        if (document.activeElement === document.body && opener instanceof HTMLElement)
          opener.focus();
      });
  }, []);
  return (
    <dialog ref={element} aria-labelledby={id} onClose={closeDialog}>
      <h2 id={id}>{title}</h2>
      {children}
    </dialog>
  );
}
