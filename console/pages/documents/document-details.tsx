/** Shows, edits and inserts a single document. Document ids are passed as JSON text. */
import { callApi, JsonText } from "../../api/call.ts";
import { Button } from "../../parts/button.tsx";
import { confirmAction, Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import { EmptyState, PollResult, Section } from "../../parts/layout.tsx";
import { DISPLAY_BYTES_MAX, ValueViewer } from "../../parts/value.tsx";
import { navigate, currentUrlWith, pageUrl, replaceUrl } from "../../state/address.ts";
import { usePoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { indentJson, isJson, buildJsonObject } from "../../text/json-text.ts";
import { formatCellValue, simplifyExtendedJson } from "./document-text.ts";
import { updateFromEdit } from "./document-update.ts";
import { findDocuments } from "./find.ts";

interface Props {
  readonly bucket: string;
  readonly id: string;
}

/**
 * Builds a filter on _id. The id comes from the URL, so $eq stops it from acting as an operator.
 */
function filterOf(id: string, conditions: readonly (readonly [string, string])[] = []): string {
  if (!isJson(id)) throw new Error(`The id ${id} is not JSON`);
  return buildJsonObject([["_id", `{"$eq":${id}}`], ...conditions]);
}

export function DocumentDetails({ bucket, id }: Props) {
  const poll = usePoll(
    ["document", bucket, id],
    async (signal) => (await findDocuments(bucket, { filter: filterOf(id) }, signal)).items,
  );
  const [text] = poll.value ?? [];
  const name = isJson(id) ? formatCellValue(id) : id;
  const remove = async (): Promise<string> => {
    await callApi("deleteDocuments", {
      bucket,
      body: JsonText.of(
        buildJsonObject([
          ["filter", filterOf(id)],
          ["multi", "false"],
        ]),
      ),
    });
    replaceUrl(currentUrlWith({ id: undefined }));
    return `Deleted ${name}`;
  };
  const aside = text !== undefined && (
    <>
      {hasPermission("updateDocuments") && text.length <= DISPLAY_BYTES_MAX && (
        <Button
          shortcut={["e", "edit"]}
          onClick={() => openDialog(<Edit bucket={bucket} id={id} old={text} />)}
        >
          Edit…
        </Button>
      )}
      {hasPermission("deleteDocuments") && (
        <Button
          kind="danger"
          onClick={() =>
            confirmAction({ title: `Delete ${name}`, action: "Delete the document" }, remove)
          }
        >
          Delete…
        </Button>
      )}
    </>
  );
  return (
    <div class="beside">
      <Section title={<code>{name}</code>} aside={aside}>
        <PollResult poll={poll}>
          {() =>
            text === undefined ? (
              <EmptyState>There is no such document.</EmptyState>
            ) : (
              <ValueViewer title="Document" name={`${name}.json`} value={text} />
            )
          }
        </PollResult>
      </Section>
    </div>
  );
}

function Edit({ bucket, id, old }: Props & { readonly old: string }) {
  const save = async (form: FormValueGetter): Promise<string> => {
    const { update, conditions = [] } = updateFromEdit(old, form("document")) ?? {};
    if (update === undefined) return "Nothing was changed";
    const body = JsonText.of(
      buildJsonObject([
        ["filter", filterOf(id, conditions)],
        ["update", update],
        ["multi", "false"],
      ]),
    );
    if ((await callApi("updateDocuments", { bucket, body })).matched > 0)
      return `Saved ${formatCellValue(id)}`;
    throw new Error(
      conditions.length === 0
        ? "Not saved: the document has been deleted"
        : "Not saved: the stored document differs from the text that was opened. Another client " +
            "has changed it, or it has a value that JSON cannot represent",
    );
  };
  return (
    <Dialog title={`Edit ${formatCellValue(id)}`} action="Save" onSubmit={save}>
      <Field
        label="Document"
        name="document"
        rows={16}
        initial={indentJson(old)}
        hint={
          "Only changed values are written, and numbers keep their types. " +
          '5 is an Int32, 5.0 a Double, {"$numberLong": "5"} an Int64'
        }
      />
    </Dialog>
  );
}

export function InsertDocumentDialog({ bucket }: { readonly bucket: string | undefined }) {
  const insert = async (form: FormValueGetter): Promise<string> => {
    const { id } = await callApi("insertDocuments", {
      bucket: form("bucket"),
      body: JsonText.of(form("document")),
      json: "canonical",
    });
    navigate(
      pageUrl("documents", {
        bucket: form("bucket"),
        id: simplifyExtendedJson(JSON.stringify(id)),
      }),
    );
    return "Inserted";
  };
  return (
    <Dialog title="New document" action="Insert" onSubmit={insert}>
      <Field
        label="Bucket"
        name="bucket"
        initial={bucket}
        isRequired
        hint="The bucket is created if it does not exist"
      />
      <Field
        label="Document"
        name="document"
        rows={10}
        initial={'{\n  "name": "Ann"\n}'}
        isRequired
      />
    </Dialog>
  );
}
