import Base
import Election
import ElectionLab
import JSON
import Model

/// An election as a page of its own: nodes as lines, messages as arrows, leaders in colour. It needs nothing but a browser.
enum ElectionPage {
  static func page(_ election: ReplayedElection, isWhole: Bool) -> String {
    let window = isWhole ? election.wholeWindow : election.window
    // The states at the beginning of the window follow from what came before, so all claims and faults are in.
    let entries = election.story.entries.filter { entry in
      if case .message = entry.event { return window.contains(entry.time) }
      return entry.time <= window.upperBound
    }
    let data = JSONValue.object([
      ("title", .string(election.title)), ("nodes", .integer(Int64(election.nodeCount))),
      ("members", .integer(Int64(election.memberCount))),
      ("begin", Self.time(window.lowerBound, election)), ("end", Self.time(window.upperBound, election)),
      ("events", .array(entries.map { Self.json($0, election) })),
    ])
    // A title or a message could end the script otherwise.
    let text = data.text.replacing("<", with: "\\u003c")
    return Self.template.replacing("TITLE", with: Self.escaped(election.title)).replacing("\"DATA\"", with: text)
  }

  private static func escaped(_ text: String) -> String {
    text.replacing("&", with: "&amp;").replacing("<", with: "&lt;").replacing(">", with: "&gt;")
  }

  /// Milliseconds from the origin.
  private static func time(_ time: Instant, _ election: ReplayedElection) -> JSONValue {
    .number((time - election.origin) / .milliseconds(1))
  }

  private static func json(_ entry: LabStory.Entry, _ election: ReplayedElection) -> JSONValue {
    var fields: [(String, JSONValue)] = [("t", Self.time(entry.time, election))]
    switch entry.event {
    case .message(let name, let from, let to, let arrival):
      fields += [("k", .string("m")), ("name", .string(name)), ("from", .integer(Int64(from))), ("to", .integer(Int64(to)))]
      fields.append(("at", arrival.map { Self.time($0, election) } ?? .null))
    case .claim(let node, let claim):
      fields += [("k", .string("c")), ("node", .integer(Int64(node)))]
      fields.append(("leader", claim.map { .integer(Int64($0.leader.rawValue) - 1) } ?? .null))
      fields.append(("ballot", claim.map { .string("\($0.ballot)") } ?? .null))
    case .fault(let text, let nodes):
      fields += [("k", .string("f")), ("name", .string(text)), ("nodes", .array(nodes.map { .integer(Int64($0)) }))]
    }
    return .object(fields)
  }

  private static let template = #"""
    <!doctype html>
    <html lang="en">
    <meta charset="utf-8">
    <meta name="viewport" content="width=device-width">
    <title>TITLE</title>
    <style>
    :root { color-scheme: light dark; --ink: #1c2330; --soft: #6b7484; --paper: #fff; --line: #c4cad4; --hot: #c2410c; --mark: #fde68a }
    @media (prefers-color-scheme: dark) {
      :root { --ink: #e6e9ef; --soft: #98a2b3; --paper: #12161d; --line: #3b4452; --hot: #fb923c; --mark: #854d0e }
    }
    body { font: 15px/1.45 system-ui, sans-serif; color: var(--ink); background: var(--paper); margin: 0 }
    header { padding: 14px 18px 6px } h1 { font-size: 17px; margin: 0 0 4px } p { margin: 0; color: var(--soft) }
    #bar { display: flex; gap: 8px; align-items: center; padding: 8px 18px; flex-wrap: wrap }
    button { font: inherit; padding: 3px 12px } #what { font-weight: 600 }
    #scroll { overflow-x: auto; border-top: 1px solid var(--line); border-bottom: 1px solid var(--line) }
    svg { display: block } text { fill: var(--ink); font: 12px system-ui, sans-serif } .t { fill: var(--soft) }
    .life { stroke: var(--line); stroke-width: 2 } .leads { stroke-width: 9; stroke-linecap: round }
    .gone { stroke: var(--line); stroke-width: 2; stroke-dasharray: 2 6 }
    .m { stroke: var(--soft); stroke-width: 1.3; fill: none } .lost { stroke-dasharray: 4 4 } .f { stroke: var(--hot); stroke-width: 3 }
    .name { font-size: 10px; fill: var(--soft) } .now .m { stroke: var(--hot); stroke-width: 3 }
    .now .name { fill: var(--hot); font-size: 12px; font-weight: 600 }
    #cursor { fill: var(--mark); opacity: .55 }
    </style>
    <header><h1 id="title"></h1>
    <p>Time runs left to right; idle time is compressed. Thick lines mark leaders. Step with the buttons or the arrow keys.</p></header>
    <div id="bar"><button id="back" aria-label="previous event">◀</button><button id="on" aria-label="next event">▶</button>
    <span id="what" role="status"></span></div>
    <div id="scroll" tabindex="0" aria-label="diagram"><svg id="svg" role="img"></svg></div>
    <script>
    const data = "DATA";
    const row = 74, top0 = 34, left = 92, svg = document.getElementById("svg"), space = "http://www.w3.org/2000/svg";
    const colours = ["#2563eb", "#059669", "#d97706", "#7c3aed", "#db2777", "#0891b2", "#65a30d", "#dc2626", "#4f46e5"];
    const colour = n => colours[n % colours.length], y = n => top0 + 26 + n * row;
    const add = (name, set, parent = svg, text) => {
      const e = document.createElementNS(space, name);
      for (const k in set) e.setAttribute(k, set[k]);
      if (text !== undefined) e.textContent = text;
      parent.appendChild(e); return e;
    };
    document.getElementById("title").textContent = data.title;
    // Every instant at which something happens has its place: further apart the longer it took, but never by much.
    const inside = data.events.filter(e => e.t >= data.begin && e.t <= data.end);
    const times = [...new Set([data.begin, ...inside.flatMap(e => e.at == null ? [e.t] : [e.t, e.at])])].sort((a, b) => a - b);
    const place = new Map(), first = left + 40; let x0 = first;
    times.forEach((t, i) => { if (i) x0 += 12 + 20 * Math.log1p((t - times[i - 1]) * 8); place.set(t, x0); });
    const wide = Math.max(1, (document.documentElement.clientWidth - first - 90) / (x0 - first || 1));
    for (const [t, at] of place) place.set(t, first + (at - first) * wide);
    const x = t => place.get(t) ?? left, width = x(times[times.length - 1]) + 80, height = y(data.nodes - 1) + 46;
    svg.setAttribute("width", width); svg.setAttribute("height", height);
    svg.setAttribute("aria-label", data.title);
    const cursor = add("rect", { id: "cursor", y: 0, width: 6, height });
    let last = -99;
    for (const t of times) if (x(t) - last > 64) {
      last = x(t);
      add("text", { x: last, y: 16, class: "t" }, svg, t.toFixed(t < 10 ? 2 : 1) + " ms");
    }
    // What each node was doing, from one change to the next.
    const state = Array.from({ length: data.nodes }, () => ({ since: left, leads: false, gone: false }));
    const draw = (n, until) => {
      const s = state[n]; if (until <= s.since) return;
      add("line", { x1: s.since, x2: until, y1: y(n), y2: y(n), class: s.gone ? "gone" : "life" });
      if (s.leads && !s.gone) add("line", { x1: s.since, x2: until, y1: y(n), y2: y(n), class: "leads", stroke: colour(n) });
      s.since = until;
    };
    for (const e of data.events) {
      const at = e.t < data.begin ? left : x(e.t);
      if (e.k == "c") { draw(e.node, at); state[e.node].leads = e.leader === e.node; }
      if (e.k == "f") for (const n of e.nodes) {
        draw(n, at);
        if (["killed", "power lost", "paused"].includes(e.name)) state[n].gone = true;
        if (["killed", "power lost"].includes(e.name)) state[n].leads = false;
        if (["restarted", "resumed"].includes(e.name)) state[n].gone = false;
      }
    }
    for (let n = 0; n < data.nodes; n++) {
      draw(n, width - 20);
      add("text", { x: 14, y: y(n) + 4 }, svg, n < data.members ? "node " + (n + 1) : "store");
    }
    const steps = inside.map(e => {
      const g = add("g", {}), at = x(e.t);
      let text = "";
      if (e.k == "m") {
        const lost = e.at == null, x2 = lost ? at + 14 : x(e.at), y1 = y(e.from), y2 = lost ? y1 + (y(e.to) - y1) * .45 : y(e.to);
        const a = Math.atan2(y2 - y1, x2 - at), p = (d, r) => (x2 - r * Math.cos(a + d)) + " " + (y2 - r * Math.sin(a + d));
        add("path", { class: "m" + (lost ? " lost" : ""), d: `M${at} ${y1} L${x2} ${y2} M${p(.4, 9)} L${x2} ${y2} L${p(-.4, 9)}` }, g);
        const share = e.from < e.to ? .3 : .34;
        add("text", { class: "name", x: at + (x2 - at) * share + 4, y: y1 + (y2 - y1) * share }, g, e.name);
        text = `${e.name}: ${e.from + 1} to ${e.to + 1}` + (lost ? ", lost" : `, arrives ${(e.at - e.t).toFixed(2)} ms later`);
      } else if (e.k == "c") {
        const fill = e.leader == null ? "var(--soft)" : colour(e.leader);
        add("circle", { cx: at, cy: y(e.node), r: e.leader === e.node ? 7 : 4, fill }, g);
        text = `node ${e.node + 1} ` + (e.leader == null ? "has no leader" : e.leader === e.node ? "leads" : `follows ${e.leader + 1}`);
        if (e.ballot && e.ballot != "0") text += `, ballot ${e.ballot}`;
      } else {
        for (const n of e.nodes) add("path", { class: "f", d: `M${at - 7} ${y(n) - 7} l14 14 m0 -14 l-14 14` }, g);
        add("text", { x: at + 4, y: 29, style: "fill: var(--hot)" }, g, e.name);
        text = (e.nodes.length ? "node " + e.nodes.map(n => n + 1).join(", ") + ": " : "") + e.name;
      }
      return { g, at, text: `${e.t.toFixed(3)} ms  ${text}` };
    });
    let step = 0;
    const show = next => {
      if (!steps.length) return;
      steps[step].g.classList.remove("now");
      step = Math.max(0, Math.min(steps.length - 1, next));
      const s = steps[step]; s.g.classList.add("now");
      cursor.setAttribute("x", s.at - 3);
      document.getElementById("what").textContent = `${step + 1} of ${steps.length}  ${s.text}`;
      const box = document.getElementById("scroll");
      if (s.at < box.scrollLeft + 80 || s.at > box.scrollLeft + box.clientWidth - 160) box.scrollLeft = s.at - box.clientWidth / 3;
    };
    document.getElementById("back").onclick = () => show(step - 1);
    document.getElementById("on").onclick = () => show(step + 1);
    document.addEventListener("keydown", e => {
      if (e.key == "ArrowRight") { show(step + 1); e.preventDefault(); }
      if (e.key == "ArrowLeft") { show(step - 1); e.preventDefault(); }
    });
    show(0);
    </script>
    </html>
    """#
}
