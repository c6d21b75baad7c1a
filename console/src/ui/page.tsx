// SPDX-License-Identifier: Apache-2.0
import { Group, Table } from "@mantine/core";
import { useDocumentTitle } from "@mantine/hooks";
import { type ReactNode, useId } from "react";
import { Link } from "wouter";
import { exactSize, relative, size, timestamp } from "../format/units";

export type Tone = "good" | "warn" | "bad" | "info";
export type Fill = "data" | "held" | "other" | "free";

export function PageTitle(props: {
  title: string;
  tags?: ReactNode;
  detail?: ReactNode;
  children?: ReactNode;
}) {
  useDocumentTitle(`${props.title} · Varve`);
  return (
    <div className="spread">
      <div>
        <Group gap="sm">
          <h1>{props.title}</h1>
          {props.tags}
        </Group>
        {props.detail && <div className="muted">{props.detail}</div>}
      </div>
      {props.children && <Group gap="xs">{props.children}</Group>}
    </div>
  );
}

export function Card(props: { title?: string; actions?: ReactNode; children: ReactNode }) {
  const id = useId();
  return (
    <section className="card" aria-labelledby={props.title ? id : undefined}>
      {props.title && (
        <header className="spread">
          <h2 id={id}>{props.title}</h2>
          {props.actions && <Group gap="xs">{props.actions}</Group>}
        </header>
      )}
      {props.children}
    </section>
  );
}

/** Tabs that are links, so that the URL holds the view. */
export function Links(props: {
  label: string;
  current: string;
  links: [href: string, text: string][];
}) {
  return (
    <nav className="links" aria-label={props.label}>
      {props.links.map(([href, text]) => (
        <Link key={href} href={href} aria-current={href === props.current ? "page" : undefined}>
          {text}
        </Link>
      ))}
    </nav>
  );
}

/** A table that scrolls sideways on a narrow screen, also by keyboard. */
export function DataTable(props: { label: string; head: ReactNode; children: ReactNode }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must take the focus
    <div className="scroll" tabIndex={0}>
      <Table aria-label={props.label}>
        <Table.Thead>
          <Table.Tr>{props.head}</Table.Tr>
        </Table.Thead>
        <Table.Tbody>{props.children}</Table.Tbody>
      </Table>
    </div>
  );
}

export function Tag(props: { tone?: Tone | undefined; children: ReactNode }) {
  return (
    <span className="tag" data-tone={props.tone}>
      {props.children}
    </span>
  );
}

/** Labels and values. A row without a value is left out. */
export function Facts({ rows }: { rows: [label: string, value: ReactNode, fill?: Fill][] }) {
  return (
    <dl className="facts">
      {rows
        .filter(([, value]) => value !== null && value !== undefined && value !== false)
        .flatMap(([label, value, fill]) => [
          <dt key={`${label}:`}>
            {fill && <span className="swatch" data-fill={fill} />}
            {label}
          </dt>,
          <dd key={label}>{value}</dd>,
        ])}
    </dl>
  );
}

/** Shares of a total as one bar. The caller also shows them as text. */
export function Meter({ total, parts }: { total: number; parts: [Fill, number][] }) {
  return (
    <div className="meter" aria-hidden>
      {parts
        .filter(([, value]) => value > 0)
        .map(([fill, value]) => (
          <span
            key={fill}
            data-fill={fill}
            style={{ width: `max(3px, ${(100 * value) / total}%)` }}
          />
        ))}
    </div>
  );
}

export function Bytes({ value }: { value: number | null | undefined }) {
  if (value === null || value === undefined) return <span className="muted">–</span>;
  return (
    <data value={value} title={exactSize(value)}>
      {size(value)}
    </data>
  );
}

export function Time({ value }: { value: string }) {
  return (
    <time dateTime={value} title={timestamp(value)}>
      {relative(value, Date.now())}
    </time>
  );
}
