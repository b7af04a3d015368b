export type VirtualNode = {
    tag: string;
    attributes: Record<string, any>;
    children: Content[];
};
export type Content = VirtualNode | Node | string | false | 0 | null | undefined;
export type Rendered = {
    content: Content;
    node: Node;
};
/** @param {string} tag @param {Record<string, any>} [attributes] @param {Content[]} children @returns {VirtualNode} */
export declare const h: (tag: string, attributes?: Record<string, any>, ...children: Content[]) => VirtualNode;
/** @param {Element} parent has no other children @param {Content[]} children */
export declare function render(parent: Element, children: Content[]): void;
