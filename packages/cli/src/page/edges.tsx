import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Edge } from './selection.ts';

/** Draws arrows between the elements of its parent that have a `data-node`. */
export function Edges({ edges }: { readonly edges: readonly Edge[] }): VNode {
  const svg = useRef<SVGSVGElement>(null);
  const [arrows, setArrows] = useState('');
  useLayoutEffect(() => {
    const parent = svg.current!.parentElement!;
    const draw = (): void => {
      const origin = parent.getBoundingClientRect();
      const nodes = [...parent.querySelectorAll<HTMLElement>('[data-node]')];
      const boxes = new Map(nodes.map((node) => [node.dataset.node, node.getBoundingClientRect()]));
      const middleOf = ({ top, height }: DOMRect): number => top + height / 2 - origin.top;
      const paths = edges.map((edge) => {
        const [from, to] = edge.map((name) => boxes.get(name));
        if (from === undefined || to === undefined) return '';
        const [x1, x2, y1] = [from.right - origin.left, to.left - origin.left - 2, middleOf(from)];
        // An arrow to a tall box stays level.
        const y2 = to.top <= from.top && to.bottom >= from.bottom ? y1 : middleOf(to);
        const bend = (x1 + x2 - 6) / 2;
        return `M${x1},${y1}C${bend},${y1} ${bend},${y2} ${x2 - 6},${y2}h6m-5,-4l5,4l-5,4`;
      });
      setArrows(paths.join(''));
    };
    draw();
    const observer = new ResizeObserver(draw);
    observer.observe(parent);
    return () => observer.disconnect();
  }, [edges]);
  return (
    <svg ref={svg} class="edges" aria-hidden="true">
      <path d={arrows} />
    </svg>
  );
}
