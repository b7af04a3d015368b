import type { HTMLAttributes, ReactNode, Ref } from 'react';
import type { RoostChat } from './elements/chat.js';
import type { AvatarSubject, CodeSubject, HeaderSubject, RowSubject } from './elements/extensions.js';
import type { ChatAttributes, RoostEventMap } from './elements/tags.js';
import type { Message, Optional } from './types.js';
interface OwnProps {
    elementRef: Ref<RoostChat>;
    renderMessage: (message: Message) => ReactNode;
    renderHeader: (subject: HeaderSubject) => ReactNode;
    renderAvatar: (subject: AvatarSubject) => ReactNode;
    renderRow: (subject: RowSubject) => ReactNode;
    renderCode: (subject: CodeSubject) => ReactNode;
    onOpen: (event: RoostEventMap['roost-open']) => void;
    onSelect: (event: RoostEventMap['roost-select']) => void;
    onSend: (event: RoostEventMap['roost-send']) => void;
    onError: (event: RoostEventMap['roost-error']) => void;
}
export type ChatProps = Omit<HTMLAttributes<RoostChat> & ChatAttributes, keyof OwnProps> & Optional<OwnProps>;
export {};
