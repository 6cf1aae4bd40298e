/** The login form. It leaves the URL unchanged, so deep links work after logging in. */
import { useSignal } from "@preact/signals";
import { toApiError } from "../api/request.ts";
import type { ApiError } from "../api/request.ts";
import { Field } from "../parts/fields.tsx";
import { PageHeading, ErrorMessage } from "../parts/layout.tsx";
import { logIn } from "../state/session.ts";
import { Brand } from "./menu.tsx";

export function Login() {
  const user = useSignal("");
  const password = useSignal("");
  const error = useSignal<ApiError>();
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    logIn(user.value || "default", password.value).catch(
      (thrown: unknown) => (error.value = toApiError(thrown)),
    );
  };
  return (
    <main class="alone">
      <Brand />
      <PageHeading title="Log in" />
      <form onSubmit={onSubmit}>
        <Field
          label="User"
          name="user"
          text={user}
          hint="Leave empty for the default user, whose password is set by --requirepass"
        />
        <Field label="Password" name="password" text={password} password="current-password" />
        {error.value && <ErrorMessage error={error.value} />}
        <div class="actions">
          <button class="primary">Log in</button>
        </div>
      </form>
    </main>
  );
}
