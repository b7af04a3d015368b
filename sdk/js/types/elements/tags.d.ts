import type { Target } from '../roost.js';
import type { Message, Optional } from '../types.js';
import type { ChatPlace, RoostChat } from './chat.js';
import type { Problem } from './clients.js';
import type { RoostConversations } from './conversations.js';
import type { Extensions, Outgoing } from './extensions.js';
import type { Notice } from './notifier.js';
export interface RoostEventMap {
    'roost-select': CustomEvent<Target>;
    'roost-open': CustomEvent<Target | null>;
    'roost-place': CustomEvent<ChatPlace>;
    'roost-dialog': CustomEvent<HTMLDialogElement>;
    'roost-link': CustomEvent<{
        url: string;
    }>;
    'roost-notify': CustomEvent<Notice>;
    'roost-send': CustomEvent<{
        message: Outgoing;
        sent: Promise<Message>;
    }>;
    'roost-error': CustomEvent<{
        code: Problem['code'];
        message: string;
    }>;
}
declare global {
    interface HTMLElementTagNameMap {
        'roost-chat': RoostChat;
        'roost-conversations': RoostConversations;
    }
    interface GlobalEventHandlersEventMap extends RoostEventMap {
    }
}
export interface SharedAttributes extends Pick<RoostChat, 'client' | 'token' | 'tokenUrl' | 'names' | 'labels' | 'findPeople' | 'renderAvatar' | 'label' | 'hideEmpty' | 'filter' | 'renderRow'> {
    'token-url': string;
    nodes: string | string[];
    cluster: string;
    theme: 'light' | 'dark';
    quiet: boolean | '';
    'hide-empty': boolean | '';
    'show-ids': boolean | '';
    channels: boolean | '';
    shortcuts: boolean | '';
    notifies: boolean | '';
    markdown: boolean | '';
    'mention-all': boolean | '';
    'heading-level': number | string;
    'photo-location': 'keep';
}
export type ChatAttributes = Extensions & Optional<SharedAttributes & Pick<RoostChat, 'to' | 'conversation' | 'observe' | 'annotate'>>;
/** What React gives every tag. It is taken from `div`, since an import would fail in a project without React. */
export type Tag<Tags, Element> = (Tags extends {
    div: infer Props;
} ? Omit<Props, 'ref'> : unknown) & Optional<{
    class: string;
    ref: {
        readonly current: Element | null;
    } | ((element: Element | null) => void) | null;
}> & Optional<{
    [Type in keyof RoostEventMap as `on${Type}`]: (event: RoostEventMap[Type]) => void;
}>;
declare module 'react' {
    namespace JSX {
        interface IntrinsicElements {
            'roost-chat': Tag<this, RoostChat> & ChatAttributes;
            'roost-conversations': Tag<this, RoostConversations> & Optional<SharedAttributes & {
                for: string;
                htmlFor: string;
                people: string[];
            }>;
        }
    }
}
