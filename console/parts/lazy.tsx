/** Wraps a component so that its code is loaded when it is first rendered. */
import { signal } from "@preact/signals";
import type { FunctionComponent } from "preact";
import { ApiError } from "../api/request.ts";
import { Loading, ErrorMessage } from "./layout.tsx";

export function lazy<Props extends object>(
  load: () => Promise<FunctionComponent<Props>>,
): FunctionComponent<Props> {
  const loaded = signal<FunctionComponent<Props> | "failed" | undefined>(undefined);
  let loading: Promise<unknown> | undefined;
  return (props) => {
    loading ??= load().then(
      (part) => (loaded.value = part),
      () => (loaded.value = "failed"),
    );
    const Part = loaded.value;
    if (Part !== "failed") return Part === undefined ? <Loading /> : <Part {...props} />;
    const error = new ApiError(
      "",
      "This part could not be loaded. The server may have been upgraded.",
    );
    return <ErrorMessage error={error} retry={() => location.reload()} />;
  };
}
