// What must compile, and what must not, against the published types under the strictest options.

import { useRef } from 'react'
import type { RoostChat } from 'roost-im/elements'
import { RoostProvider, useFileUrl, useHistory } from 'roost-im/react'
import { Chat } from 'roost-im/react-elements'

export function Page({ token, thread, thumbnail }: { token?: string; thread?: number; thumbnail?: boolean }) {
  const ref = useRef<RoostChat>(null)
  const { send, error } = useHistory({ to: 'bob' }, { thread })
  useFileUrl(undefined, { thumbnail })
  return (
    <RoostProvider token={token}>
      <roost-chat
        ref={ref}
        token={token}
        token-url="/token"
        style={{ height: 400 }}
        title={error?.code}
        onroost-send={({ detail }) => send({ body: detail.message.body, thread })}
      >
        <roost-conversations for="chat" label="selling" hide-empty />
      </roost-chat>
      <Chat
        elementRef={ref}
        labels={{ members: ({ n }) => `${n}` }}
        renderAvatar={({ title }) => <b>{title}</b>}
        label="buying"
        hideEmpty
        filter={({ data }) => data?.listing}
        renderRow={({ conversation, preview }) => <i title={conversation.label}>{preview}</i>}
        renderCode={({ code, language }) => language === 'math' && <var>{code}</var>}
      />
      {/* @ts-expect-error */}
      <roost-chat theme="blue" />
      {/* @ts-expect-error */}
      <Chat labels={{ noSuchLabel: '' }} />
    </RoostProvider>
  )
}
