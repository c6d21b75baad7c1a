// SPDX-License-Identifier: Apache-2.0
import type { Schemas } from "../api/client";
import { command, option } from "../format/command";
import { place } from "../format/place";
import { retention } from "../format/policy";

export type Rule = Schemas["HostRule"];

export const SYSTEM_LIBVIRT = "qemu:///system";

/** How a request names a domain of a rule's libvirt. */
export const domainName = ({ libvirt }: Pick<Rule, "libvirt">, name: string) =>
  libvirt === SYSTEM_LIBVIRT ? name : `${libvirt}#${name}`;

export const values = (
  policy: Pick<Rule, "settings"> | undefined,
  name: Schemas["ProtectionSetting"],
) => policy?.settings.find(({ setting }) => setting === name)?.values ?? [];

/** A rule as the fields of its request. A setting that it lacks is empty or false. */
export function settingsOf(rule: Rule | undefined) {
  const text = (name: Schemas["ProtectionSetting"]) => values(rule, name)[0] ?? "";
  return {
    pool: rule?.pool ?? "",
    keep: text("keep"),
    at: text("at"),
    to: values(rule, "to"),
    destKeep: text("dest-keep"),
    away: values(rule, "away"),
    except: rule?.except ?? [],
    testBoot: text("test-boot"),
    pattern: text("pattern"),
    quiesce: text("quiesce") !== "",
    bitmaps: text("bitmaps") !== "",
    plainMirror: text("plain-mirror") !== "",
    direct: text("direct") !== "",
  };
}

export type Settings = ReturnType<typeof settingsOf>;
export type RuleRequest = Partial<Settings> & {
  unset: string[];
  libvirt?: string;
  freeMirrors?: true;
};

export function inWords({ pool, to, except, at, keep, destKeep, direct }: Settings): string {
  const vms = except.length > 0 ? `all VMs except ${except.join(", ")}` : "all VMs";
  const there = to.length > 0 && destKeep ? ` Destinations keep ${retention(destKeep)}.` : "";
  const places = direct
    ? `directly to ${to.map(place).join(" and ")}`
    : `to ${[`pool ${pool}`, ...to.map(place)].join(", then ")}`;
  return `Back up ${vms} ${places}${at && `, at ${at}`}. Keep ${retention(keep)}.${there}`;
}

const optionName = (field: string) => field.replace(/[A-Z]/g, (c) => `-${c.toLowerCase()}`);

/** It has only the differences, so it keeps what somebody else has changed in the meantime. */
export function ruleRequest(libvirt: string, stored: Settings, wanted: Settings): RuleRequest {
  const request: RuleRequest = { unset: [], ...(libvirt !== SYSTEM_LIBVIRT && { libvirt }) };
  // These settings depend on a destination.
  const away = wanted.away.filter((limit) =>
    wanted.to.some((to) => !limit.includes("=") || limit.startsWith(`${to}=`)),
  );
  const destKeep = wanted.to.length > 0 ? wanted.destKeep : "";
  // Direct backups turn bitmaps on, unless the request turns them off.
  const before = wanted.direct && !stored.direct ? { ...stored, bitmaps: true } : stored;
  for (const [field, value] of Object.entries({ ...wanted, away, destKeep })) {
    if (`${value}` === `${before[field as keyof Settings]}`) continue;
    if (field === "bitmaps" && wanted.direct) request.bitmaps = wanted.bitmaps;
    else if (value === false || `${value}` === "") request.unset.push(optionName(field));
    else Object.assign(request, { [field]: value });
  }
  return request;
}

export function ruleCommand(request: RuleRequest): string {
  const options = Object.entries(request).flatMap(([field, value]) => {
    if (field === "freeMirrors") return "--yes";
    const name = optionName(field);
    if (typeof value === "boolean") return `--${value ? "" : "no-"}${name}`;
    return [value].flat().flatMap((each) => option(`--${name}`, each));
  });
  return command("vm protect --all", options);
}
