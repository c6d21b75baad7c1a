// SPDX-License-Identifier: Apache-2.0

import { TextInput } from "@mantine/core";
import { api, result, type Schemas } from "../api/client";
import { command, option } from "../format/command";
import { expiry, typedTime } from "../format/time";
import { ActionDialog } from "../ui/ActionDialog";
import type { Notice } from "../ui/notices";
import { useText } from "../ui/state";
import { Note } from "../ui/states";
import { address, forEachPart, type Part } from "./undo";

const SNAPSHOT = "/pools/{pool}/disks/{disk}/snapshots/{snapshot}";

/** The snapshot's name, and the snapshot on each disk that has it. */
type Props = { name: string; parts: Part[] };

function commands(
  parts: Part[],
  submitLabel: string,
  ...words: Parameters<typeof command>[1][]
): string {
  return parts.map((part) => command(submitLabel, address(part), ...words)).join("\n");
}

export function HoldDialog({ name, parts }: Props) {
  const [reason, reasonInput] = useText();
  async function run() {
    await forEachPart(parts, (path) =>
      result(api.PUT(`${SNAPSHOT}/hold`, { params: { path }, body: { reason } })),
    );
    return { text: `${name} is held.` };
  }
  return (
    <ActionDialog
      title={`Hold ${name}`}
      submitLabel="Hold"
      command={commands(parts, "snapshot hold", option("--reason", reason))}
      run={run}
    >
      <TextInput
        label="Reason"
        description="Nobody can delete a held snapshot, and schedules keep it."
        data-autofocus
        name="reason"
        {...reasonInput}
      />
    </ActionDialog>
  );
}

export function ReleaseDialog({ name, parts, hold }: Props & { hold: Schemas["Hold"] }) {
  async function run() {
    await forEachPart(parts, (path) =>
      result(api.DELETE(`${SNAPSHOT}/hold`, { params: { path } })),
    );
    return { text: `${name} is no longer held.` };
  }
  return (
    <ActionDialog
      title={`Release ${name}`}
      submitLabel="Release"
      command={commands(parts, "snapshot release")}
      run={run}
    >
      <Note
        tone="warn"
        title={`Held by ${hold.holder ?? "an unknown holder"}${hold.reason ? `: ${hold.reason}` : ""}`}
      >
        After the release, people, schedules and expiry can delete it.
      </Note>
    </ActionDialog>
  );
}

export function RenameDialog({ name, parts }: Props) {
  const [newName, nameInput] = useText(name);
  async function run() {
    await forEachPart(parts, (path) =>
      result(api.PUT(`${SNAPSHOT}/name`, { params: { path }, body: { name: newName } })),
    );
    return { text: `Renamed ${name} to ${newName}.` };
  }
  return (
    <ActionDialog
      title={`Rename ${name}`}
      submitLabel="Rename"
      command={commands(parts, "snapshot rename", newName)}
      ready={newName !== name}
      run={run}
    >
      <TextInput
        label="New name"
        required
        data-autofocus
        onFocus={(event) => event.target.select()}
        name="name"
        {...nameInput}
      />
    </ActionDialog>
  );
}

export function DescribeDialog({
  name,
  parts,
  remark,
}: Props & { remark: Schemas["Remark"] | null }) {
  const [description, descriptionInput] = useText(remark?.description ?? "");
  const [expires, expiresInput] = useText();
  async function run() {
    const body = { description, expires: typedTime(expires) };
    let notice: Notice = { text: `Updated ${name}.` };
    await forEachPart(parts, async (path) => {
      const { remark, warnings } = await result(
        api.PUT(`${SNAPSHOT}/remarks`, { params: { path }, body }),
      );
      notice = { text: `Updated ${name}.${expiry(remark.expires)}`, warnings };
    });
    return notice;
  }
  const line = commands(
    parts,
    "snapshot set",
    `--description=${description}`,
    option("--expires", typedTime(expires)),
  );
  return (
    <ActionDialog title={`Describe ${name}`} submitLabel="Save" command={line} run={run}>
      <TextInput label="Description" data-autofocus name="description" {...descriptionInput} />
      <TextInput
        label="Expires"
        placeholder="Unchanged"
        description="72h, 30d, 2027-06-30, or never."
        name="expires"
        {...expiresInput}
      />
    </ActionDialog>
  );
}
