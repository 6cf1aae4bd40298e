/** One document. Its id is JSON. */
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
import { shownValue, updateOf } from "./document-text.ts";
import { find } from "./find.ts";

interface Props {
  readonly bucket: string;
  readonly id: string;
}

/** The id comes from the address, so it must be one value and no operator. */
function filterOf(id: string): string {
  if (!isJson(id)) throw new Error(`The id ${id} is not JSON`);
  return `{"_id":{"$eq":${id}}}`;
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
    const update = updateOf(old, form("document"));
    if (update === undefined) return "Nothing was changed";
    const body = JsonText.of(
      objectOf([
        ["filter", filterOf(id)],
        ["update", update],
        ["multi", "false"],
      ]),
    );
    if ((await call("updateDocuments", { bucket, body })).matched === 0)
      throw new Error("The document is gone");
    return `Saved ${shownValue(id)}`;
  };
  return (
    <Dialog title={`Edit ${shownValue(id)}`} action="Save" onSubmit={save}>
      <Field
        label="Document"
        name="document"
        rows={16}
        initial={indented(old)}
        hint="Only the fields that you change are written"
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
    go(link("documents", { bucket: form("bucket"), id: JSON.stringify(id) }));
    return "Inserted";
  };
  return (
    <Dialog title="New document" action="Insert" onSubmit={insert}>
      <Field
        label="Bucket"
        name="bucket"
        initial={bucket}
        isRequired
        hint="A new name makes a new bucket"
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
