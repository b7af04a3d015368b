export type Description = {
    tag: string;
    attributes: Record<string, any>;
    children: Content[];
};
export type Content = Description | Node | string | false | 0 | null | undefined;
export type Rendered = {
    content: Content;
    node: Node;
};
/** @param {string} tag @param {Record<string, any>} [attributes] @param {Content[]} children @returns {Description} */
export declare const h: (tag: string, attributes?: Record<string, any>, ...children: Content[]) => Description;
/** @param {Element} parent has no other children @param {Content[]} children */
export declare function render(parent: Element, children: Content[]): void;
