"use strict";
// Polls the server and patches the page in place, which avoids flicker and preserves the text selection,
// the scroll position, the focus and a filter that is being typed.
const every = 2000, timeout = 8000;
const main = document.querySelector("main"), gone = document.getElementById("gone");
let answered = new Date();

function patch(old, now) {
  if (old.nodeType !== now.nodeType || old.nodeName !== now.nodeName) {
    old.replaceWith(document.importNode(now, true));
    return;
  }
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.data !== now.data) old.data = now.data;
    return;
  }
  for (const a of [...old.attributes]) if (!now.hasAttribute(a.name)) old.removeAttribute(a.name);
  for (const a of now.attributes) if (old.getAttribute(a.name) !== a.value) old.setAttribute(a.name, a.value);
  const have = [...old.childNodes], want = [...now.childNodes];
  want.forEach((node, i) => have[i] ? patch(have[i], node) : old.append(document.importNode(node, true)));
  have.slice(want.length).forEach(node => node.remove());
}

function lost(why) {
  const time = answered.toLocaleTimeString(), seconds = Math.round((Date.now() - answered) / 1000);
  const ago = seconds < 120 ? seconds + " s" : Math.round(seconds / 60) + " min";
  gone.textContent = `${why}. This page was last updated at ${time} (${ago} ago).`;
  gone.hidden = false;
  main.classList.add("gone");
  document.title = "● " + why + " – seqd";
}

async function refresh() {
  try {
    const answer = await fetch("/console" + location.search, {cache: "no-store", signal: AbortSignal.timeout(timeout)});
    if (!answer.ok) {
      lost(answer.status < 500 ? "Access denied" : "The server returned an error");
      return;
    }
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    patch(main, page.querySelector("main"));
    document.title = page.title;
    answered = new Date();
    gone.hidden = true;
  } catch {
    lost("The server is not responding");
  }
}

async function live() {
  for (;;) {
    await new Promise(done => setTimeout(done, every));
    if (!document.hidden) await refresh();
  }
}
document.addEventListener("visibilitychange", () => { if (!document.hidden) refresh(); });
live();
