import { useState } from 'react'
import { Chat } from 'roost-im/react-elements'

function OrderCard({ data }: { data: Record<string, string> }) {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        Order {data.order}
      </button>
      {isOpen && <p>Status: {data.status}</p>}
    </>
  )
}

export function Support({ token, agent }: { token: string; agent: string }) {
  const [sent, setSent] = useState(0)
  return (
    <Chat
      token={token}
      to={agent}
      renderHeader={({ title }) => (
        <b>
          Support: {title} ({sent} sent)
        </b>
      )}
      renderMessage={({ content_type, data }) =>
        content_type === 'application/x-order' && data && <OrderCard data={data} />
      }
      beforeSend={(message) => ({ ...message, data: { page: location.pathname } })}
      onSend={() => setSent(sent + 1)}
    />
  )
}
