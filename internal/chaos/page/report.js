// Buttons that copy a text of the page.
(function () {
  'use strict';

  // enableCopy makes a button copy the text of an element. Without permission for the clipboard, which
  // some browsers do not give to files, it selects the text.
  function enableCopy(button) {
    const name = button.textContent;
    button.hidden = false;
    button.addEventListener('click', () => {
      const source = document.getElementById(button.dataset.copy);
      const showResult = (text) => {
        button.textContent = text;
        setTimeout(() => { button.textContent = name; }, 2000);
      };
      const select = () => {
        window.getSelection().selectAllChildren(source);
        showResult(document.execCommand('copy') ? 'Copied' : 'Selected: press Ctrl+C');
      };
      if (!navigator.clipboard) return select();
      navigator.clipboard.writeText(source.textContent).then(() => showResult('Copied'), select);
    });
  }

  for (const button of document.querySelectorAll('button.copy')) enableCopy(button);
}());

// The timeline of the report, on a canvas. It draws only the visible items, and at most one for each pixel
// of a row. Times are in microseconds since the start of the history.
(function () {
  'use strict';

  const data = JSON.parse(document.getElementById('data').textContent);
  const byId = (id) => document.getElementById(id);
  const canvas = byId('chart'), tip = byId('tip'), details = byId('details');
  if (!canvas) return; // a report of many seeds has no timeline
  const ctx = canvas.getContext('2d');
  const axisHeight = 24, marksHeight = 22, minSpan = 20;
  const font = '12px system-ui, -apple-system, "Segoe UI", Roboto, "Liberation Sans", sans-serif';
  const leaseEnds = ['released', 'expired', 'lost: an extension failed', 'lost: Done was closed', 'still held at the end', 'detached'];

  // ---- Items ---------------------------------------------------------------------

  // An item is drawn from time a to time b. A strip is one row of a lane. It has two layers, with the
  // important items above the others. A layer has its items sorted by start, and for each the latest end
  // of the items up to it. firstIn uses these for a binary search.
  const lanes = [];

  function layer(items) {
    items.sort((p, q) => p.a - q.a);
    let latest = -Infinity;
    return { items, ends: items.map((it) => (latest = Math.max(latest, it.b))) };
  }

  function strip(items, height, paint) {
    const layers = [layer(items.filter((it) => !it.important)), layer(items.filter((it) => it.important))];
    const s = { layers, height, paint, y: 0 };
    for (const it of items) it.strip = it.strip || s;
    return s;
  }

  // rowsOf distributes items over rows so that they do not overlap. If more than most rows were needed,
  // some items overlap.
  function rowsOf(items, most, height, paint) {
    items.sort((p, q) => p.a - q.a);
    const rows = [], ends = [];
    for (const it of items) {
      let row = ends.findIndex((end) => end <= it.a);
      if (row < 0) row = rows.length < most ? rows.push([]) - 1 : ends.indexOf(Math.min(...ends));
      rows[row].push(it);
      ends[row] = Math.max(it.b, ends[row] === undefined ? -Infinity : ends[row]);
    }
    return rows.map((row) => strip(row, height, paint));
  }

  const group = (list, count, index) => Array.from({ length: count }, (_, i) => list.filter((it) => index(it) === i));

  const bad = new Set(['lost', 'stale', 'failed', 'rejected'].map((name) => data.outcomes.indexOf(name)));
  const fine = data.outcomes.indexOf('ok'), signal = data.kinds.indexOf('signal');

  // timeline.go describes the elements of the arrays.
  const leases = data.leases.map((v) => ({ type: 'lease', a: v[2], b: v[3], v, important: v[4] === 2 || v[4] === 3 }));
  const ops = data.ops.map((v) => ({ type: 'op', a: v[1] === signal ? v[4] : v[3], b: v[4], v, important: bad.has(v[5]) }));
  const faults = data.faults.map((v) => ({ type: 'fault', a: v[4], b: Math.max(v[4], v[5]), v, important: v[6] > 0 }));
  const marks = data.marks.map((m) => ({ type: 'mark', a: m.at, b: m.at, v: m, important: m.bad }));
  const markStrip = Object.assign(strip(marks, marksHeight), { y: axisHeight });

  // buildLanes lays out the keys, the nodes and the clients, and returns the height of the chart. The clients
  // share one lane, with their faults only, until the reader unfolds them.
  function buildLanes() {
    lanes.length = 0;
    for (const it of [...leases, ...ops, ...faults]) it.strip = null;
    group(leases, data.keys.length, (it) => it.v[0]).forEach((items, i) => {
      lanes.push({ label: 'key ' + data.keys[i], strips: rowsOf(items, 4, 13, paintLease), first: i === 0 });
    });
    group(faults, data.nodes.length, (it) => it.v[3] < 0 ? it.v[2] : -1).forEach((items, i) => {
      lanes.push({ label: data.nodes[i], strips: rowsOf(items, 4, 13, paintFault), first: i === 0 });
    });
    const wide = faults.filter((it) => it.v[2] < 0 && it.v[3] < 0), ofClients = faults.filter((it) => it.v[3] >= 0);
    if (wide.length) lanes.push({ label: 'several', strips: rowsOf(wide, 4, 13, paintFault) });
    if (byId('clients').open) {
      group(ops, data.clients.length, (it) => it.v[0]).forEach((items, i) => {
        const strips = rowsOf(ofClients.filter((it) => it.v[3] === i), 3, 13, paintFault).concat(rowsOf(items, 3, 13, paintOp));
        lanes.push({ label: data.clients[i], strips, first: i === 0, client: i });
      });
    } else if (ofClients.length) {
      lanes.push({ label: 'clients', strips: rowsOf(ofClients, 4, 13, paintFault), first: true });
    }
    let y = axisHeight + marksHeight;
    for (const l of lanes) {
      if (l.first) y += 6;
      l.y = y;
      y += 3;
      for (const s of l.strips) {
        s.y = y;
        y += s.height + 1;
      }
      y = Math.max(y + 3, l.y + 18);
      l.height = y - l.y;
    }
    return y + 4;
  }

  // ---- The view ------------------------------------------------------------------

  const end = Math.max(data.end, minSpan, ...marks.slice(-1).map((m) => m.a));
  const view = { from: 0, to: end };
  let width = 0, height = 0, gutter = 0, pending = false, chosen = null, colours = {};

  const xOf = (t) => gutter + (t - view.from) / (view.to - view.from) * (width - gutter);
  const tOf = (x) => view.from + (x - gutter) / (width - gutter) * (view.to - view.from);

  // setView shows a time range, limited to the history and a small margin.
  function setView(from, to) {
    const slack = end * 0.02;
    const span = Math.min(Math.max(to - from, minSpan), end + 2 * slack);
    from = Math.min(Math.max((from + to - span) / 2, -slack), end + slack - span);
    view.from = from;
    view.to = from + span;
    redraw();
  }

  const shift = (by) => setView(view.from + by, view.to + by);
  const pan = (part) => shift((view.to - view.from) * part);
  const zoom = (factor, at) => setView(at - (at - view.from) * factor, at + (view.to - at) * factor);
  const middle = () => (view.from + view.to) / 2;

  // goTo shows a time with a margin of four leases on both sides.
  function goTo(at) {
    const around = Math.max(data.ttl * 4, minSpan);
    setView(at - around, at + around);
  }

  // ---- Drawing -------------------------------------------------------------------

  function readColours() {
    const style = getComputedStyle(document.documentElement);
    const names = ['back', 'panel', 'text', 'soft', 'line', 'bad', 'demo', 'fault', 'breaks', 'waits', 'on'];
    colours = {};
    for (const name of names) colours[name] = style.getPropertyValue('--' + name).trim();
    colours.clients = [0, 1, 2, 3, 4, 5, 6, 7].map((i) => style.getPropertyValue('--c' + i).trim());
  }

  const colourOf = (client) => client < 0 ? colours.soft : colours.clients[client % colours.clients.length];

  function showRange() {
    byId('range').textContent = formatTime(Math.max(0, view.from)) + ' – ' + formatTime(Math.min(end, view.to)) + ' of ' + formatTime(end);
  }

  function redraw() {
    showRange();
    if (pending) return;
    pending = true;
    requestAnimationFrame(draw);
  }

  function resize() {
    const ratio = window.devicePixelRatio || 1;
    width = canvas.clientWidth;
    ctx.font = font;
    gutter = Math.round(Math.min(width * 0.24, 20 + Math.max(50, ...lanes.map((l) => ctx.measureText(l.label).width))));
    canvas.width = Math.round(width * ratio);
    canvas.height = Math.round(height * ratio);
    ctx.setTransform(ratio, 0, 0, ratio, 0, 0);
    redraw();
  }

  function layOut() {
    height = buildLanes();
    canvas.style.height = height + 'px';
    resize();
  }

  function draw() {
    pending = false;
    fill(colours.back, 0, 0, width, height);
    ctx.font = font;
    ctx.textBaseline = 'middle';
    drawAxis();
    ctx.save();
    ctx.beginPath();
    ctx.rect(gutter, 0, width - gutter, height);
    ctx.clip();
    for (const l of lanes) {
      for (const s of l.strips) drawStrip(s);
    }
    drawMarks();
    ctx.restore();
    drawLabels();
  }

  // firstIn returns the first item of a layer that ends at t or later.
  function firstIn(l, t) {
    let low = 0, high = l.ends.length;
    while (low < high) {
      const mid = (low + high) >> 1;
      if (l.ends[mid] < t) low = mid + 1; else high = mid;
    }
    return low;
  }

  // drawStrip draws the visible items on whole pixels. It skips items that are within pixels already drawn
  // by the layer, so the time for a frame does not depend on the length of the history.
  function drawStrip(s) {
    const one = (it) => {
      const x = Math.round(Math.max(xOf(it.a), gutter - 4));
      const w = Math.max(Math.round(Math.min(xOf(it.b), width + 4)) - x, 2);
      s.paint(it, x, s.y, w, s.height);
      return [x, w];
    };
    for (const l of s.layers) {
      for (let i = firstIn(l, view.from), drawn = 0; i < l.items.length && l.items[i].a <= view.to; i = Math.max(i + 1, drawn)) {
        if (l.items[i].b < view.from) continue;
        const [x, w] = one(l.items[i]);
        drawn = firstIn(l, tOf(x + w));
      }
    }
    if (!chosen || chosen.strip !== s) return;
    const [x, w] = one(chosen);
    ctx.strokeStyle = colours.text;
    ctx.lineWidth = 2;
    ctx.strokeRect(x - 2, s.y - 1, w + 4, s.height + 2);
  }

  function fill(colour, x, y, w, h) {
    ctx.fillStyle = colour;
    ctx.fillRect(x, y, w, h);
  }

  // frame draws an outline, for an unknown outcome or a failed injection.
  function frame(colour, x, y, w, h) {
    ctx.strokeStyle = colour;
    ctx.lineWidth = 1;
    ctx.strokeRect(x + 0.5, y + 0.5, Math.max(w - 1, 0.5), h - 1);
  }

  // write draws text on a shape if it is large enough.
  function write(text, colour, x, y, w, h) {
    const fit = Math.floor(((x < gutter ? w - (gutter - x) : w) - 7) / 6.6);
    if (h < 12 || fit < Math.min(text.length, 6)) return;
    ctx.fillStyle = colour;
    ctx.fillText(text.length <= fit ? text : text.slice(0, fit - 1) + '…', Math.max(x, gutter) + 3, y + h / 2 + 0.5);
  }

  function paintLease(it, x, y, w, h) {
    const v = it.v;
    fill(colourOf(v[1]), x, y, w, h);
    if (w > 6 && v[4] !== 0) fill(it.important ? colours.demo : colours.soft, x + w - 3, y, 3, h); // not released
    if (w < 30) return;
    const token = String(v[6] || '');
    write((data.clients[v[1]] || '') + optional(' #', token.length > 7 ? '…' + token.slice(-6) : token), colours.on, x, y, w, h);
  }

  function paintOp(it, x, y, w, h) {
    const v = it.v, unknown = data.outcomes[v[5]] === 'unknown', coloured = it.important || v[5] === fine;
    if (unknown) frame(colours.soft, x, y, w, h);
    else fill(it.important ? colours.demo : coloured ? colourOf(v[0]) : colours.waits, x, y, w, h);
    write(data.kinds[v[1]], coloured ? colours.on : colours.text, x, y, w, h);
  }

  function paintFault(it, x, y, w, h) {
    const v = it.v, colour = v[6] ? colours.breaks : colours.fault;
    if (v[7]) return frame(colours.breaks, x, y, w, h); // it could not be injected
    fill(colour, x, y, w > 3 ? w - 1 : w, h); // the gap separates faults that follow each other
    write(data.texts[v[0]], v[6] ? colours.on : colours.text, x, y, w, h);
  }

  // drawMarks draws the marks, with a line through all lanes for violations and for the chosen mark.
  function drawMarks() {
    let last = -9;
    const y = axisHeight + marksHeight / 2;
    const shape = (it) => {
      const x = xOf(it.a), m = it.v;
      if (!m.bad && it !== chosen && x - last < 1) return;
      if (!m.bad) last = x;
      ctx.fillStyle = m.bad ? colours.bad : colours.demo;
      if (m.bad || it === chosen) ctx.fillRect(x - 0.75, axisHeight, 1.5, height);
      ctx.beginPath();
      if (m.bad) { // a cross in a disc, so that it differs from the diamond not only in colour
        ctx.arc(x, y, 8, 0, 2 * Math.PI);
      } else {
        [[0, -7], [7, 0], [0, 7], [-7, 0]].forEach((p) => ctx.lineTo(x + p[0], y + p[1]));
      }
      ctx.fill();
      ctx.fillStyle = colours.on;
      if (m.bad) ctx.fillText('×', x, y + 0.5);
    };
    const margin = 8 / (width - gutter) * (view.to - view.from);
    ctx.textAlign = 'center';
    for (const l of markStrip.layers) {
      for (let i = firstIn(l, view.from - margin); i < l.items.length && l.items[i].a <= view.to + margin; i++) shape(l.items[i]);
    }
    ctx.textAlign = 'left';
  }

  // drawAxis draws the time axis. The distance of its ticks is 1, 2 or 5 times a power of ten.
  function drawAxis() {
    const span = view.to - view.from;
    const raw = span / Math.max(2, (width - gutter) / 72);
    const power = Math.pow(10, Math.floor(Math.log10(raw)));
    const step = Math.max(1, power * [1, 2, 5, 10].find((m) => m * power >= raw));
    ctx.textAlign = 'center';
    for (let t = Math.ceil(view.from / step) * step; t <= view.to; t += step) {
      const x = xOf(t);
      fill(colours.line, x, axisHeight - 4, 1, height);
      ctx.fillStyle = colours.soft;
      if (x > gutter + 16 && x < width - 20) ctx.fillText(formatTime(Math.round(t), step), x, axisHeight / 2);
    }
    ctx.textAlign = 'left';
  }

  function drawLabels() {
    fill(colours.back, 0, axisHeight, gutter - 1, height);
    fill(colours.line, gutter - 1, axisHeight, 1, height);
    for (const l of lanes) {
      fill(colours.line, 0, l.y - (l.first ? 3 : 0), width, l.first ? 2 : 0.5);
      const x = l.client === undefined ? 5 : 15;
      if (l.client !== undefined) fill(colourOf(l.client), 5, l.y + l.height / 2 - 5, 6, 10);
      ctx.fillStyle = colours.text;
      let text = l.label;
      for (let n = text.length; n > 5 && ctx.measureText(text).width > gutter - x - 4; n--) { // keep the end, which is often the number
        text = l.label.slice(0, n - 5) + '…' + l.label.slice(-4);
      }
      ctx.fillText(text, x, l.y + l.height / 2);
    }
    ctx.fillStyle = colours.soft;
    ctx.fillText('marks', 5, axisHeight + marksHeight / 2);
  }

  // ---- Text ----------------------------------------------------------------------

  // formatTime formats a time with the digits that step, or the visible range, needs.
  function formatTime(t, step) {
    const fine = step || (view.to - view.from) / 1000;
    const digits = Math.min(6, Math.max(0, Math.ceil(6 - Math.log10(Math.max(fine, 1)))));
    const s = t / 1e6;
    if (Math.abs(s) < 3600) return s.toFixed(digits) + ' s';
    const rest = s % 60, two = (n) => (n < 10 ? '0' : '') + n;
    return Math.floor(s / 3600) + ':' + two(Math.floor(s / 60) % 60) + ':' + two(rest.toFixed(digits));
  }

  function formatDuration(t) {
    const unit = t >= 1e6 ? [1e6, ' s'] : t >= 1e3 ? [1e3, ' ms'] : [1, ' µs'];
    return parseFloat((t / unit[0]).toPrecision(4)) + unit[1];
  }

  const exact = (t) => (t / 1e6).toFixed(6) + ' s';
  const optional = (what, value) => value ? what + value : '';

  function describe(it) {
    const v = it.v;
    const lines = {
      mark: () => [v.name + ' at ' + exact(v.at), v.text, v.key >= 0 ? 'key ' + data.keys[v.key] : ''],
      lease: () => [
        'Lease of key ' + data.keys[v[0]] + ', by ' + (data.clients[v[1]] || '?') + optional(', fencing token ', v[6]),
        exact(v[2]) + ' to ' + exact(v[3]) + ' (' + formatDuration(v[3] - v[2]) + '): ' + leaseEnds[v[4]],
        'valid until ' + exact(v[5]) + optional(', extensions: ', v[7]),
      ],
      op: () => [
        data.clients[v[0]] + ': ' + data.kinds[v[1]] + optional(' of key ', data.texts[v[2]]) + ': ' + data.outcomes[v[5]],
        exact(v[3]) + ' to ' + exact(v[4]) + ' (' + formatDuration(v[4] - v[3]) + ')',
        [optional('valid until ', v[6] && exact(v[6])), optional('fencing token ', v[7]), optional('lease ', v[8] && formatDuration(v[8])),
          optional('attempts: ', v[9]), optional('value ', v[10])].filter(Boolean).join(', '),
        data.texts[v[11]],
      ],
      fault: () => [
        data.texts[v[1]] + optional(', ', v[3] >= 0 && data.clients[v[3]]),
        data.texts[v[0]] + optional(': ', data.texts[v[8]]),
        exact(v[4]) + ' to ' + exact(v[5]) + ' (' + formatDuration(v[5] - v[4]) + ')',
        v[6] ? 'can take a lock from its holder' : '', optional('could not be injected: ', data.texts[v[7]]),
      ],
    };
    return lines[it.type]().filter(Boolean).join('\n');
  }

  // choose shows the details of an item below the chart, and highlights it.
  function choose(it) {
    chosen = it;
    details.textContent = it ? describe(it) : 'Point at an item, or tap it, to see its details.';
    redraw();
  }

  // itemAt returns the item at a point, or the nearest one within reach pixels, or null.
  function itemAt(x, y, reach) {
    if (x < gutter) return null;
    const strips = lanes.reduce((all, l) => all.concat(l.strips), [markStrip]);
    let best = null, least = Infinity;
    const slack = reach / (width - gutter) * (view.to - view.from), t = tOf(x);
    for (const s of strips) {
      const off = Math.max(s.y - y, y - s.y - s.height, 0);
      if (off > reach) continue;
      for (const l of s.layers) {
        for (let i = firstIn(l, t - slack); i < l.items.length && l.items[i].a <= t + slack; i++) {
          const it = l.items[i], away = Math.max(it.a - t, t - it.b, 0);
          // Prefer the nearest item, then the shortest.
          const far = off * 1000 + away / slack * 1000 + Math.min(1, (it.b - it.a) / end);
          if (away <= slack && far < least) [best, least] = [it, far];
        }
      }
    }
    return best;
  }

  // step goes to the next or the previous mark.
  function step(direction) {
    if (!marks.length) return;
    let i = marks.indexOf(chosen);
    if (i >= 0) i += direction;
    else i = direction > 0 ? marks.filter((m) => m.a < view.from).length : marks.filter((m) => m.a <= view.to).length - 1;
    i = (i + marks.length) % marks.length;
    goTo(marks[i].a);
    choose(marks[i]);
  }

  // ---- Input ---------------------------------------------------------------------

  const actions = {
    in: () => zoom(0.5, middle()), out: () => zoom(2, middle()), left: () => pan(-0.25), right: () => pan(0.25),
    all: () => setView(-end * 0.01, end * 1.01), prev: () => step(-1), next: () => step(1),
  };
  const keys = { '+': 'in', '=': 'in', '-': 'out', ArrowLeft: 'left', ArrowRight: 'right', 0: 'all', Home: 'all', n: 'next', p: 'prev' };

  function showTip(e) {
    const it = itemAt(e.offsetX, e.offsetY, 4);
    tip.hidden = !it;
    if (!it) return;
    tip.textContent = describe(it);
    const box = tip.getBoundingClientRect();
    tip.style.left = Math.max(4, Math.min(e.clientX + 14, window.innerWidth - box.width - 8)) + 'px';
    tip.style.top = (e.clientY + 18 + box.height > window.innerHeight ? e.clientY - box.height - 12 : e.clientY + 18) + 'px';
  }

  function listen() {
    const pointers = new Map();
    let moved = 0;
    canvas.addEventListener('pointerdown', (e) => {
      canvas.setPointerCapture(e.pointerId);
      pointers.set(e.pointerId, e.offsetX);
      moved = pointers.size > 1 ? 99 : 0;
      tip.hidden = true;
    });
    canvas.addEventListener('pointermove', (e) => {
      if (!pointers.has(e.pointerId)) return showTip(e);
      const before = [...pointers.values()], was = pointers.get(e.pointerId);
      pointers.set(e.pointerId, e.offsetX);
      moved += Math.abs(e.offsetX - was);
      canvas.classList.toggle('dragging', moved > 4);
      if (pointers.size === 1 && moved > 4) pan((was - e.offsetX) / (width - gutter));
      if (pointers.size === 2) { // keep the times under the fingers
        const after = [...pointers.values()], middleX = (after[0] + after[1]) / 2;
        zoom(Math.max(Math.abs(before[0] - before[1]), 10) / Math.max(Math.abs(after[0] - after[1]), 10), tOf(middleX));
        pan(((before[0] + before[1]) / 2 - middleX) / (width - gutter));
      }
    });
    canvas.addEventListener('pointerup', (e) => {
      if (moved <= 4) choose(itemAt(e.offsetX, e.offsetY, e.pointerType === 'touch' ? 12 : 4));
    });
    // This follows pointerup, and also comes when the page starts to scroll.
    canvas.addEventListener('lostpointercapture', (e) => canvas.classList.toggle('dragging', !pointers.delete(e.pointerId)));
    canvas.addEventListener('pointerleave', () => { tip.hidden = true; });
    canvas.addEventListener('dblclick', (e) => zoom(0.25, tOf(e.offsetX)));
    // The wheel scrolls the page unless the chart has the focus.
    canvas.addEventListener('wheel', (e) => {
      const sideways = e.shiftKey || Math.abs(e.deltaX) > Math.abs(e.deltaY);
      if (!sideways && !e.ctrlKey && !e.metaKey && document.activeElement !== canvas) return;
      e.preventDefault();
      const turn = (sideways ? e.deltaX || e.deltaY : e.deltaY) * (e.deltaMode === 1 ? 16 : 1);
      if (sideways) pan(turn / (width - gutter)); else zoom(Math.exp(Math.max(-200, Math.min(200, turn)) * 0.003), tOf(e.offsetX));
    }, { passive: false });
    canvas.addEventListener('keydown', (e) => {
      if (e.ctrlKey || e.metaKey || e.altKey || !keys[e.key]) return;
      e.preventDefault();
      actions[keys[e.key]]();
    });
    for (const b of byId('tools').querySelectorAll('button')) b.addEventListener('click', actions[b.dataset.do]);
    document.querySelectorAll('a.zoom').forEach((link) => link.addEventListener('click', () => {
      const t = Number(link.dataset.at), text = link.closest('li').querySelector('.description').textContent;
      goTo(t);
      choose(marks.find((m) => m.a === t && m.v.text === text) || null);
    }));
    window.addEventListener('resize', resize);
    byId('clients').addEventListener('toggle', layOut);
    const recolour = (scheme) => () => {
      document.documentElement.dataset.scheme = scheme;
      readColours();
      draw();
    };
    window.matchMedia('(prefers-color-scheme: dark)').addEventListener('change', recolour(''));
    window.addEventListener('beforeprint', recolour('light')); // print dark on light
    window.addEventListener('afterprint', recolour(''));
  }

  canvas.hidden = byId('tools').hidden = false;
  readColours();
  actions.all();
  layOut();
  listen();
}());
