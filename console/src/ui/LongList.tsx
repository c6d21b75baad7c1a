// SPDX-License-Identifier: Apache-2.0
import { Button, TextInput } from "@mantine/core";
import { IconSearch } from "@tabler/icons-react";
import { type ReactNode, useState } from "react";

const FIRST = 10;
const MORE = 50;

/** True if the text has every word of the search. */
export function matches(text: string, search: string): boolean {
  return search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.toLowerCase().includes(word));
}

export function SearchField(props: {
  label: string;
  value: string;
  onChange: (value: string) => void;
}) {
  return (
    <TextInput
      type="search"
      aria-label={props.label}
      placeholder="Search"
      leftSection={<IconSearch size={16} />}
      value={props.value}
      onChange={(event) => props.onChange(event.target.value)}
    />
  );
}

export type ListRow = [searchText: string, item: ReactNode];

type Props = {
  /** What the rows are, in the plural. */
  noun: string;
  rows: ListRow[];
};

/** A list with a row for each VM or disk. A long one is shortened, and can be searched. */
export function LongList({ noun, rows }: Props) {
  const [search, setSearch] = useState("");
  const [limit, setLimit] = useState(FIRST);
  const found = rows.filter(([text]) => matches(text, search));
  return (
    <ul className="rows">
      {(rows.length > FIRST || search) && (
        <li>
          <SearchField label={`Search ${noun}`} value={search} onChange={setSearch} />
          <span className="muted">
            {Math.min(limit, found.length)} of {rows.length} shown
          </span>
        </li>
      )}
      {found.slice(0, limit).map(([, item]) => item)}
      {found.length > limit && (
        <li>
          <Button variant="default" size="xs" onClick={() => setLimit(limit + MORE)}>
            Show more {noun}
          </Button>
        </li>
      )}
    </ul>
  );
}

/** So that shortening a list does not hide a failure. */
export function problemsFirst<T extends { problem?: string | null }>(items: T[]): T[] {
  return items.toSorted((a, b) => Number(!a.problem) - Number(!b.problem));
}
