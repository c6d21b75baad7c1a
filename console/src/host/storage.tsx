// SPDX-License-Identifier: Apache-2.0
import { Checkbox, TextInput } from "@mantine/core";
import { poolsOf } from "../api/address";
import { api, result } from "../api/client";
import { longApi } from "../api/operations";
import { AUTO_PRUNE, shownLocation, useCredentials, usePassword } from "../backup/secrets";
import { command } from "../format/command";
import { place, placeOption, repositoryOf } from "../format/place";
import { DIRECT } from "../protection/settings";
import { poolOptions } from "../settings/poolOptions";
import { disksOf } from "../subject/subject";
import { useChoice } from "../ui/choice";
import { useFlag, useText } from "../ui/state";
import type { Settings } from "./rule";
import type { Setup, Step } from "./setup";

const AWAY_DAYS = 14;

/** The kinds of new storage. No destination has a space in its name. */
const KINDS = [
  {
    value: "new drive",
    text: "a second drive that stays connected, encrypted",
    field: {
      label: "Directory",
      placeholder: "/backup/varve",
      description: "A new or empty directory on the mounted drive.",
    },
  },
  {
    value: "new removable",
    text: "a removable drive, encrypted",
    field: {
      label: "Directory",
      placeholder: "/mnt/backup/vms",
      description: `On the mounted drive. It may then be away for ${AWAY_DAYS} days at a time.`,
    },
  },
  {
    value: "new repository",
    text: "an S3 bucket or a NAS, encrypted",
    field: {
      label: "Location",
      placeholder: "s3:https://HOST/BUCKET",
      description: "A bucket, or a directory on a mounted share.",
    },
  },
  {
    value: "new mirrors",
    text: "mirrors on a second drive, not encrypted",
    field: {
      label: "Directory",
      placeholder: "/backup/varve",
      description: "A new or empty directory with space for a copy of all disks.",
    },
  },
  {
    value: "new host",
    text: "another host with Varve",
    field: {
      label: "Location",
      placeholder: "varve@nas:vault",
      description: "USER@HOST:POOL, through ssh.",
    },
  },
];

/** The names of new repositories, by their kind. */
const REPOSITORY_NAMES = new Map([
  ["new drive", "backup"],
  ["new removable", "usb"],
  ["new repository", "offsite"],
]);

function freeName(base: string, taken: string[]): string {
  let name = base;
  for (let number = 2; taken.includes(name); number++) name = `${base}-${number}`;
  return name;
}

/** The pool in a directory, and the step that creates it if there is none. */
function poolIn(setup: Setup, folder: string, base: string): { name: string; step?: Step } {
  const known = setup.pools.find(({ path }) => path === folder.replace(/\/+$/, ""));
  if (known) return { name: known.name };
  const name = freeName(base, setup.poolNames);
  const step = {
    text: `Create the pool ${name} in ${folder}. It needs space for a copy of all disks.`,
    command: command("pool create", name, folder || "DIRECTORY"),
    run: () => result(api.POST("/pools", { body: { name, folder } })),
  };
  return { name, step };
}

function useNewRepository(
  { repositories }: Setup,
  stored: Settings,
  location: string,
  base: string,
) {
  const [password, passwordFields, confirmed] = usePassword();
  const [credentials, credentialFields] = useCredentials(true);
  const [prunes, prunesInput] = useFlag(true);
  const [saved, savedInput] = useFlag();
  const isBucket = location.startsWith("s3:");
  // Drives that take turns have one location, and each needs its own name.
  const repository =
    repositories.find(
      (each) =>
        each.location === location && !each.asOf && !stored.to.includes(`repo::${each.name}`),
    )?.name ??
    freeName(
      base,
      repositories.map(({ name }) => name),
    );
  const body = {
    location,
    password,
    credentials: isBucket ? credentials : undefined,
    autoPrune: prunes || undefined,
  };
  const step: Step = {
    text: `Set up the encrypted repository ${repository} in ${shownLocation(location)}.${prunes ? "" : " Expired backups use space until it is pruned."}`,
    command: command(
      "repo add",
      repository,
      shownLocation(location),
      ["--password-file", "FILE"],
      isBucket && ["--credentials", "FILE"],
      prunes && "--auto-prune",
    ),
    run: () =>
      result(longApi.PUT("/repositories/{repository}", { params: { path: { repository } }, body })),
  };
  return {
    name: `repo::${repository}`,
    step,
    confirmed: confirmed && saved,
    fields: (
      <>
        {isBucket && credentialFields}
        {passwordFields}
        <Checkbox label="I have stored the password away from this host" required {...savedInput} />
      </>
    ),
    moreField: <Checkbox {...AUTO_PRUNE} {...prunesInput} />,
  };
}

/** The pool for the mirrors. A target on this host can be that pool, and then needs no other. */
function useMirrorPool(setup: Setup, stored: Settings, target: string, isLocal: boolean) {
  // VMs whose disks are in a pool get no mirrors, so the target must be a destination for them.
  const adopted = poolsOf(setup.vms.filter((vm) => !vm.mirrored).flatMap(disksOf));
  const pools = poolOptions(setup.pools, "", true);
  // The pool of a direct rule may be the hidden one, which cannot have mirrors.
  const isHidden = stored.direct && !setup.pools.some(({ name }) => name === stored.pool);
  const [chosen, choiceField] = useChoice({
    label: "Pool for the mirrors",
    name: "pool",
    description: "Stores a copy of each disk, from which the destinations are updated.",
    initial:
      (!isHidden && stored.pool) || pools.find(({ value }) => adopted.includes(value))?.value,
    options: [
      ...(isLocal ? [{ value: "the target", label: "The one to back up to" }] : []),
      ...pools,
      { value: "new pool", label: "A new pool" },
    ],
  });
  const [folder, folderInput] = useText("/srv/varve");
  const isNew = chosen === "new pool";
  const { name, step } = isNew
    ? poolIn(setup, folder, "main")
    : { name: chosen === "the target" ? target : chosen, step: undefined };
  return {
    name,
    step,
    fields: (
      <>
        {choiceField}
        {isNew && <TextInput label="Path of the new pool" required {...folderInput} />}
      </>
    ),
  };
}

/** Where the backups go. For a stored rule, the choice adds a destination. */
export function useStorage(setup: Setup, stored: Settings) {
  const used = stored.pool && !stored.direct ? [stored.pool, ...stored.to] : stored.to;
  const known = [
    ...setup.pools.map(({ name }) => name),
    ...setup.repositories.filter(({ asOf }) => !asOf).map(({ name }) => `repo::${name}`),
  ];
  const options = [
    ...KINDS.map(({ value, text }) => ({ value, label: text })),
    ...known.filter((each) => !used.includes(each)).map(placeOption),
  ];
  const [where, whereField] = useChoice({
    label: "Back up to",
    name: "where",
    options: stored.pool
      ? [
          { value: "", label: used.map(place).join(", ") },
          ...options.map(({ value, label }) => ({ value, label: `also ${label}` })),
        ]
      : options,
    focus: true,
  });
  const kind = KINDS.find(({ value }) => value === where);
  const removable = where === "new removable";
  const base = REPOSITORY_NAMES.get(where);
  const encrypted = base !== undefined;
  const isDrive = where === "new mirrors";
  const [location, locationInput] = useText();
  const repository = useNewRepository(setup, stored, location, base ?? "");
  const target = encrypted
    ? repository
    : isDrive
      ? poolIn(setup, location, "backup")
      : { name: kind ? location : where, step: undefined };
  const mirrors = useMirrorPool(
    setup,
    stored,
    target.name,
    isDrive || setup.poolNames.includes(where),
  );
  const destinations = [...stored.to, ...(where ? [target.name] : [])];
  const mayBeDirect =
    stored.direct || (destinations.length > 0 && destinations.every(repositoryOf));
  const [wantsDirect, directInput] = useFlag(stored.direct || !stored.pool);
  const direct = mayBeDirect && wantsDirect;
  // The server chooses the pool for the records of direct backups.
  const pool = direct ? stored.pool : mirrors.name;
  const created = (direct ? [target] : [target, mirrors]).filter(({ step }) => step);
  return {
    pool,
    direct,
    to: target.name && target.name !== pool ? [target.name] : [],
    away: removable ? [`${target.name}=${AWAY_DAYS}d`] : [],
    /** The pools and repositories that exist only after the steps. */
    missing: created.map(({ name }) => name).filter((name) => !known.includes(name)),
    steps: created.flatMap(({ step }) => step ?? []),
    ready: !encrypted || repository.confirmed,
    fields: (
      <>
        {whereField}
        {kind && (
          <TextInput
            {...kind.field}
            name={isDrive ? "folder" : "location"}
            required
            {...locationInput}
          />
        )}
        {encrypted && repository.fields}
      </>
    ),
    moreFields: (
      <>
        {mayBeDirect && <Checkbox {...DIRECT} {...directInput} />}
        {!direct && mirrors.fields}
        {encrypted && repository.moreField}
      </>
    ),
  };
}
