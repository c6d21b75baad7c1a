// SPDX-License-Identifier: Apache-2.0
import { Checkbox } from "@mantine/core";
import type { Schemas } from "../api/client";
import { useFlag } from "../ui/state";
import { Note } from "../ui/states";

type Change = Schemas["DefinitionChange"];

/** Whether a restore keeps the whole definition, and the field that asks. */
export function useTrust() {
  const [trusted, input] = useFlag();
  const field = (
    <Checkbox
      label="Trust its definition"
      description="Keeps host paths and devices. Anyone who can write to the source then controls this host."
      name="trustDefinition"
      {...input}
    />
  );
  return [trusted, field] as const;
}

/** Each withheld item in full. */
export function WithheldItems({ changes }: { changes: Change[] }) {
  return changes.map(
    ({ item, withheld }, index) =>
      withheld && (
        // biome-ignore lint/suspicious/noArrayIndexKey: two items can be equal
        <div key={index}>
          {item}
          {withheld.effect === "protection" && <strong> (a protection)</strong>}
          {withheld.xml && (
            <div className="command">
              <code>{withheld.xml}</code>
            </div>
          )}
        </div>
      ),
  );
}

/** The question in the plan of a restore. */
export function WithheldQuestion({ vm, changes }: { vm: string; changes: Change[] }) {
  const items = changes.flatMap(({ withheld }) => withheld ?? []);
  if (items.length === 0) return null;
  const unprotected = items.some(({ effect }) => effect === "protection");
  const applicable = items.some((item) => item.applicable);
  return (
    <Note
      tone={unprotected ? "bad" : "warn"}
      title={applicable ? `Do you trust these parts of ${vm}?` : `${vm} loses these parts`}
    >
      <WithheldItems changes={changes} />
      <div>
        {applicable && "To keep them, select “Trust” above, or add them later on the overview. "}
        {unprotected && "The VM is not started without a protection until you accept that."}
      </div>
    </Note>
  );
}
