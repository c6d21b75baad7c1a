// SPDX-License-Identifier: Apache-2.0

import { Checkbox, Group, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { api, result, type Schemas } from "../api/client";
import { STATIC, vmsQuery } from "../api/queries";
import { SYSTEM_LIBVIRT } from "../host/rule";
import { type Option, useChoice } from "../ui/choice";
import { useText } from "../ui/state";

export const INTERVALS: Option[] = [
  { value: "1d", label: "Every day" },
  { value: "1w", label: "Every week" },
  { value: "30d", label: "Every 30 days" },
];

/** The unregistered libvirt domains. The list must not change while a dialog registers one. */
export function useDomains(enabled = true) {
  const { data, isLoading } = useQuery({
    queryKey: ["domains"],
    ...STATIC,
    gcTime: 0,
    enabled,
    queryFn: () => result(api.GET("/domains")),
  });
  return isLoading
    ? undefined
    : (data ?? []).map(({ name }) => ({
        value: name,
        label: name.replace(/^(.*)#(.*)$/, "$2 ($1)"),
      }));
}

/** @param name the field of the request */
export function useDomainChoice(name: string, enabled = true) {
  return useChoice({
    label: "Domain",
    name,
    description: "The VM can keep running.",
    options: useDomains(enabled),
    other: { label: "Another domain", description: "NAME, or URI#NAME for another libvirt." },
    focus: true,
  });
}

/**
 * The libvirt for a new domain, and its field. The URI is empty for the system's libvirt, and
 * undefined while the choices load. There is no field unless a VM uses another libvirt.
 */
export function useLibvirtChoice() {
  const vms = useQuery(vmsQuery);
  const used = (vms.data ?? [])
    .filter(({ address }) => address.startsWith("libvirt:"))
    .map(({ address }) => /^libvirt:(.*)#/.exec(address)?.[1] ?? SYSTEM_LIBVIRT);
  const options = [...new Set([...used, SYSTEM_LIBVIRT])];
  const [uri, field] = useChoice({ label: "libvirt", name: "libvirt", options });
  const chosen = uri === SYSTEM_LIBVIRT ? "" : uri;
  return [vms.isPending ? undefined : chosen, options.length > 1 && field] as const;
}

/**
 * The devices to leave out, the same as command-line options, and their field.
 *
 * @param vm the devices are typed if there is no registered VM to list them
 */
export function useExcludedDisks(vm?: Schemas["Vm"]) {
  const [text, input] = useText();
  const [checked, setChecked] = useState<string[]>([]);
  const known = [
    ...new Set(
      [...(vm?.disks ?? []), ...(vm?.excluded ?? [])].flatMap(({ device }) => device ?? []),
    ),
  ];
  const devices = vm
    ? checked.filter((each) => known.includes(each))
    : text.split(/[\s,]+/).filter(Boolean);
  const field = vm ? (
    known.length > 1 && (
      <Checkbox.Group label="Excluded disks" value={devices} onChange={setChecked}>
        <Group mt={6}>
          {known.map((device) => (
            <Checkbox key={device} name="exclude" value={device} label={device} />
          ))}
        </Group>
      </Checkbox.Group>
    )
  ) : (
    <TextInput
      label="Excluded disks"
      name="exclude"
      placeholder="None; or devices, such as vdb"
      {...input}
    />
  );
  return [devices, devices.flatMap((device) => ["--exclude", device]), field] as const;
}

/** The networks to replace, the same as command-line options, and their field. */
export function useNetworkMapping(applies: boolean) {
  const [text, input] = useText();
  const pairs = (applies ? text.split(",") : []).map((pair) => pair.trim()).filter(Boolean);
  const field = applies && (
    <TextInput
      label="Other networks"
      name="network"
      placeholder="None; or pairs of old and new, such as office=default, br0=br1"
      {...input}
    />
  );
  return [pairs, pairs.flatMap((pair) => ["--network", pair]), field] as const;
}

/** The text that a boot test waits for, and its field. */
export function usePattern(initial: string | null | undefined) {
  const [pattern, input] = useText(initial ?? "");
  return [
    pattern,
    <TextInput
      key="pattern"
      label="Pattern"
      name="pattern"
      description="A regular expression to wait for on the serial console, such as login:. Without one, Varve waits for the guest agent."
      {...input}
    />,
  ] as const;
}
