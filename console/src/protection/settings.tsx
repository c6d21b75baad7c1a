// SPDX-License-Identifier: Apache-2.0
import { Checkbox, Group, TextInput } from "@mantine/core";
import { useState } from "react";
import { place } from "../format/place";
import { useChoice } from "../ui/choice";
import { useText } from "../ui/state";
import { useProtectionDestinations } from "./queries";

/** The chosen destinations, and their fields. */
export function useDestinationChoices(current: string[], ownPools: string[]) {
  const known = [...new Set([...current, ...(useProtectionDestinations(ownPools) ?? [])])];
  const [checked, setChecked] = useState(current);
  const [typed, input] = useText();
  const chosen = known.filter((each) => checked.includes(each));
  const fields = (
    <>
      {known.length > 0 && (
        <Checkbox.Group label="Replicate or back up to" value={chosen} onChange={setChecked}>
          <Group mt={6}>
            {known.map((each) => (
              <Checkbox key={each} name="to" value={each} label={place(each)} />
            ))}
          </Group>
        </Checkbox.Group>
      )}
      <TextInput
        label="New destination"
        name="to"
        placeholder="A pool on another host, such as backup@nas:vault"
        {...input}
      />
    </>
  );
  const to = [...new Set([...chosen, ...words(typed)])];
  return [to, fields] as const;
}

export const words = (text: string) => text.split(/\s+/).filter(Boolean);

export const AWAY = {
  label: "Destinations may be away for",
  name: "away",
  description: "For drives that you unplug: 14d for all destinations, or usb=14d for one.",
  placeholder: "They must stay connected",
};

export const QUIESCE = {
  label: "Freeze the guest's file systems for each snapshot",
  name: "quiesce",
  description: "Needs the QEMU guest agent.",
};

export const BITMAPS = {
  label: "Read only the changes",
  name: "bitmaps",
  description: "Uses QEMU's monitor, so libvirt marks a running VM as tainted.",
};

export const DIRECT = {
  label: "Back up directly",
  name: "direct",
  description: "Needs no space on this host. Otherwise a pool stores a mirror of each disk.",
};

export const PLAIN_MIRROR = {
  label: "Accept unencrypted mirrors of encrypted disks",
  name: "plainMirror",
};

export const TIME = {
  label: "Time of daily snapshots",
  name: "at",
  description: "The host's local time.",
};

/** A setting that is on or off, or undefined to leave it as it is, and its field. */
export function useOptionalFlag(setting: typeof QUIESCE) {
  const [value, field] = useChoice({ ...setting, options: ["Unchanged", "Yes", "No"] });
  return [value === "Unchanged" ? undefined : value === "Yes", field] as const;
}

/** The command-line option for such a setting. */
export const negatable = (name: string, value: boolean | undefined) =>
  value !== undefined && `--${value ? "" : "no-"}${name}`;
