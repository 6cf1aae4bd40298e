/** Shows, edits and inserts a single document. Document ids are passed as JSON text. */
import { call, JsonText } from "../../api/call.ts";
import { Button } from "../../parts/button.tsx";
import { askFirst, Dialog, open } from "../../parts/dialog.tsx";
import type { Form } from "../../parts/dialog.tsx";
import { Field } from "../../parts/fields.tsx";
import { Empty, Loaded, Section } from "../../parts/layout.tsx";
import { SHOWN_BYTES, Value } from "../../parts/value.tsx";
import { go, here, link, replace } from "../../state/address.ts";
import { usePoll } from "../../state/poll.ts";
import { may } from "../../state/session.ts";
import { indented, isJson, objectOf } from "../../text/json-text.ts";
import { shownValue, typedText } from "./document-text.ts";
import { updateOf } from "./document-update.ts";
import { find } from "./find.ts";

interface Props {
  readonly bucket: string;
  readonly id: string;
}

/**
 * Builds a filter on _id. The id comes from the URL, so $eq stops it from acting as an operator.
 */
function filterOf(id: string, conditions: readonly (readonly [string, string])[] = []): string {
  if (!isJson(id)) throw new Error(`The id ${id} is not JSON`);
  return objectOf([["_id", `{"$eq":${id}}`], ...conditions]);
}

export function DocumentDetails({ bucket, id }: Props) {
  const poll = usePoll(
    ["document", bucket, id],
    async (signal) => (await find(bucket, { filter: filterOf(id) }, signal)).items,
  );
  const [text] = poll.value ?? [];
  const name = isJson(id) ? shownValue(id) : id;
  const remove = async (): Promise<string> => {
    await call("deleteDocuments", {
      bucket,
      body: JsonText.of(
        objectOf([
          ["filter", filterOf(id)],
          ["multi", "false"],
        ]),
      ),
    });
    replace(here({ id: undefined }));
    return `Deleted ${name}`;
  };
  const aside = text !== undefined && (
    <>
      {may("updateDocuments") && text.length <= SHOWN_BYTES && (
        <Button
          shortcut={["e", "edit"]}
          onClick={() => open(<Edit bucket={bucket} id={id} old={text} />)}
        >
          Edit…
        </Button>
      )}
      {may("deleteDocuments") && (
        <Button
          kind="danger"
          onClick={() =>
            askFirst({ title: `Delete ${name}`, action: "Delete the document" }, remove)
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
        <Loaded poll={poll}>
          {() =>
            text === undefined ? (
              <Empty>There is no such document.</Empty>
            ) : (
              <Value title="Document" name={`${name}.json`} value={text} />
            )
          }
        </Loaded>
      </Section>
    </div>
  );
}

function Edit({ bucket, id, old }: Props & { readonly old: string }) {
  const save = async (form: Form): Promise<string> => {
    const { update, conditions = [] } = updateOf(old, form("document")) ?? {};
    if (update === undefined) return "Nothing was changed";
    const body = JsonText.of(
      objectOf([
        ["filter", filterOf(id, conditions)],
        ["update", update],
        ["multi", "false"],
      ]),
    );
    if ((await call("updateDocuments", { bucket, body })).matched > 0)
      return `Saved ${shownValue(id)}`;
    throw new Error(
      conditions.length === 0
        ? "Not saved: the document has been deleted"
        : "Not saved: the stored document differs from the text that was opened. Another client " +
            "has changed it, or it has a value that JSON cannot represent",
    );
  };
  return (
    <Dialog title={`Edit ${shownValue(id)}`} action="Save" onSubmit={save}>
      <Field
        label="Document"
        name="document"
        rows={16}
        initial={indented(old)}
        hint={
          "Only changed values are written, and numbers keep their types. " +
          '5 is an Int32, 5.0 a Double, {"$numberLong": "5"} an Int64'
        }
      />
    </Dialog>
  );
}

export function Insert({ bucket }: { readonly bucket: string | undefined }) {
  const insert = async (form: Form): Promise<string> => {
    const { id } = await call("insertDocuments", {
      bucket: form("bucket"),
      body: JsonText.of(form("document")),
      json: "canonical",
    });
    go(link("documents", { bucket: form("bucket"), id: typedText(JSON.stringify(id)) }));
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
