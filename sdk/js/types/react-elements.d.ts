import './elements.js';
import { Live } from './live.js';
export type ChatProps = import('./react-tags.js').ChatProps;
export type BoundaryProps = {
    failed: () => void;
    children?: import('react').ReactNode;
};
export type Portals = Live<Map<Node, import('react').ReactPortal>>;
/** @param {ChatProps} props @returns {import('react').ReactElement} */
export declare function Chat({ elementRef, className, ...props }: ChatProps): import('react').ReactElement;
