// The login form. It leaves the URL alone, so a shared link opens after the login.

import type { ReactNode } from 'react'
import { Field, useSubmit } from '../components/form.js'
import { Heading } from '../components/layout.js'
import { ErrorNotice, Notice } from '../components/status.js'
import { post } from '../lib/client.js'

export function LoginView({ reason, onCancel }: { reason?: string; onCancel?: () => void }): ReactNode {
  const { busy, error, onSubmit } = useSubmit(async ({ user, password }) => {
    await post('/api/login', { user, password })
    // Nothing that was loaded for another user may stay.
    location.reload()
  })
  return (
    <main className="login">
      <div className="brand">
        <img src="icon.svg" alt="" width={32} height={32} />
        Millrace
      </div>
      <form className="card padded stack" onSubmit={onSubmit}>
        <Heading title="Log in" />
        {reason && <Notice tone="warning">{reason}</Notice>}
        <Field
          label="User"
          name="user"
          placeholder="default"
          hint="One of the server’s ACL users"
          autoComplete="username"
          autoCapitalize="none"
          autoFocus
        />
        <Field label="Password" name="password" type="password" autoComplete="current-password" />
        <ErrorNotice error={error} />
        <button className="primary" disabled={busy}>
          Log in
        </button>
        {onCancel && (
          <button type="button" onClick={onCancel}>
            Cancel
          </button>
        )}
      </form>
    </main>
  )
}
