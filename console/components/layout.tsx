// Page structure: headings, cards, figures and tabs.

import { useEffect } from 'react'
import type { ReactNode } from 'react'
import { count } from '../lib/format.js'

/** Isolated, so that right-to-left characters in a name cannot reorder the text around it. */
export function Name({ value }: { value: string }): ReactNode {
  return value === '' ? <em>(empty name)</em> : <bdi>{value}</bdi>
}

export function NameLink({ href, value }: { href: string; value: string }): ReactNode {
  return (
    <a href={href}>
      <Name value={value} />
    </a>
  )
}

export function Heading(props: {
  title: string
  parents?: ReactNode
  badge?: ReactNode
  children?: ReactNode
}): ReactNode {
  useEffect(() => {
    document.title = `${props.title} · Millrace`
  }, [props.title])
  return (
    <header className="row spread">
      <div>
        {props.parents && (
          <nav aria-label="Breadcrumb" className="muted">
            {props.parents}
          </nav>
        )}
        <div className="row">
          <h1>
            <Name value={props.title} />
          </h1>
          {props.badge}
        </div>
      </div>
      <div className="row">{props.children}</div>
    </header>
  )
}

export function Card({ title, tools, children }: { title: string; tools?: ReactNode; children: ReactNode }): ReactNode {
  return (
    <section className="card" aria-label={title}>
      <header className="row spread">
        <h2>
          <Name value={title} />
        </h2>
        {tools && <div className="row">{tools}</div>}
      </header>
      {children}
    </section>
  )
}

/** Goes inside `<dl className="stats">`. */
export function Stat({ label, value, note }: { label: string; value: string; note?: ReactNode }): ReactNode {
  return (
    <div>
      <dt>{label}</dt>
      <dd>
        <strong>{value}</strong>
        <small>{note}</small>
      </dd>
    </div>
  )
}

export interface Tab {
  readonly id: string
  readonly label: string
  readonly total?: number
  readonly content: ReactNode
}

export function Tabs({
  tabs,
  selected,
  link,
}: {
  tabs: readonly Tab[]
  selected?: string
  link: (tab: string) => string
}): ReactNode {
  const current = tabs.find(tab => tab.id === selected) ?? tabs[0]
  return (
    <>
      <nav className="tabs" aria-label="Sections">
        {tabs.map(({ id, label, total }) => (
          <a key={id} href={link(id)} aria-current={id === current.id ? 'page' : undefined}>
            {label} {total !== undefined && <span className="badge neutral">{count(total)}</span>}
          </a>
        ))}
      </nav>
      <div key={current.id} className="stack">
        {current.content}
      </div>
    </>
  )
}
