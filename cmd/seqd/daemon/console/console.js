"use strict";
// Fetches the page again and again, and changes what has changed: nothing flickers, and what is
// selected or scrolled to stays.
const every = 2000, patience = 8000;
const main = document.querySelector("main"), gone = document.getElementById("gone");
let answered = new Date();

function become(old, now) {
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
  want.forEach((node, i) => have[i] ? become(have[i], node) : old.append(document.importNode(node, true)));
  have.slice(want.length).forEach(node => node.remove());
}

function lost(why) {
  const time = answered.toLocaleTimeString(), seconds = Math.round((Date.now() - answered) / 1000);
  const ago = seconds < 120 ? seconds + " s" : Math.round(seconds / 60) + " min";
  gone.textContent = `${why} since ${time}, for ${ago}. What you see is from then.`;
  gone.hidden = false;
  main.classList.add("gone");
  document.title = "● " + why + " – seqd";
}

async function renew() {
  try {
    const answer = await fetch("/console", {cache: "no-store", signal: AbortSignal.timeout(patience)});
    if (!answer.ok) {
      lost(answer.status < 500 ? "You may not see this page any more," : "The server can't answer");
      return;
    }
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    become(main, page.querySelector("main"));
    document.title = page.title;
    answered = new Date();
    gone.hidden = true;
  } catch {
    lost("The server does not answer");
  }
}

async function live() {
  for (;;) {
    await new Promise(done => setTimeout(done, every));
    if (!document.hidden) await renew();
  }
}
document.addEventListener("visibilitychange", () => { if (!document.hidden) renew(); });
live();
