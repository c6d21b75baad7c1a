// SPDX-License-Identifier: Apache-2.0
import { NativeSelect, TextInput } from "@mantine/core";
import { Fragment, useState } from "react";
import { useText } from "./state";

/** No name contains a line break. */
const OTHER = "\n";

export type Option = string | { value: string; label: string };

type Choice = {
  label: string;
  /** The field of the request. */
  name: string;
  description?: string;
  /** Undefined while they load. The first one is the default. */
  options: Option[] | undefined;
  /** Chosen at first, even if it is not among the options. */
  initial?: string | undefined;
  /** Offers to type a value that is not in the list. */
  other?: { label: string; description: string };
  /** True for the first field of a dialog. */
  focus?: boolean;
};

/** The chosen value, the field that chooses it, and whether the value is typed. */
export function useChoice({ label, name, description, options, initial, other, focus }: Choice) {
  const data = (options ?? []).map((each) =>
    typeof each === "string" ? { value: each, label: each } : each,
  );
  if (initial && !data.some(({ value }) => value === initial))
    data.unshift({ value: initial, label: initial });
  if (other && options) data.push({ value: OTHER, label: `${other.label}…` });
  const [chosen, setChosen] = useState<string>();
  const [text, textInput] = useText();
  const selected =
    (data.find(({ value }) => value === (chosen ?? initial)) ?? data[0])?.value ?? "";
  const typed = selected === OTHER;
  const field = (
    <Fragment key={name}>
      <NativeSelect
        label={label}
        name={name}
        description={description}
        data={data.length > 0 ? data : [{ value: "", label: options ? "None" : "Loading…" }]}
        value={selected}
        data-autofocus={focus || undefined}
        onChange={(event) => setChosen(event.target.value)}
      />
      {typed && <TextInput {...other} required {...textInput} />}
    </Fragment>
  );
  return [typed ? text : selected, field, typed] as const;
}
