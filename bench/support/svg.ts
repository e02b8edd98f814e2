/** The SVG elements and colors that charts share. */

/** Distinguishable with color blindness (Okabe and Ito). */
export const colors = ['#b87d00', '#009e73', '#0072b2', '#b5538a', '#222222'];

export const rounded = (value: number): number => Math.round(10 * value) / 10;
export const text = (x: number, y: number, words: string, style = ''): string =>
  `<text x="${x}" y="${rounded(y)}" ${style}>${words}</text>`;
export const line = (path: string, color: string, style = ''): string =>
  `<path d="${path}" fill="none" stroke="${color}" ${style}/>`;
export const dot = (x: number, y: number, color: string, fill: string): string =>
  `<circle cx="${x}" cy="${y}" r="4.5" fill="${fill}" stroke="${color}" stroke-width="1.5"/>`;
export const dashed = 'stroke-width="1.5" stroke-dasharray="5 3"';
export const centered = 'text-anchor="middle"';

export function chartOf(title: string, left: number, elements: readonly string[]): string {
  return [
    '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 890 540" font-family="sans-serif" font-size="13">',
    `<title>${title}</title>`,
    '<rect width="890" height="540" fill="white"/>',
    text(left, 30, title, 'font-size="18" font-weight="bold"'),
    ...elements,
    '</svg>\n',
  ].join('\n');
}
