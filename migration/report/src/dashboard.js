// Fetches the dashboard every second and replaces the parts that have changed. The other parts keep their selection and scroll position.
/// <reference lib="dom" />
/// <reference lib="dom.iterable" />
/* global document, location, DOMParser */
"use strict";

const PAUSE_MS = 1000;
const TIMEOUT_MS = 8000;

/**
 * @param {Document} page
 * @returns {Element[]}
 */
function liveParts(page) {
    return [...page.querySelectorAll("[data-live]")];
}

/** @param {Document} fresh */
function update(fresh) {
    document.title = fresh.title;
    const ids = (/** @type {Document} */ page) => liveParts(page).map((part) => part.id).join();
    const main = fresh.getElementById("main");
    if (!main) throw new Error("the response is not the dashboard");
    if (ids(fresh) !== ids(document)) document.getElementById("main")?.replaceWith(main);
    for (const part of liveParts(fresh)) {
        const shown = document.getElementById(part.id);
        if (shown && !shown.isEqualNode(part)) shown.replaceWith(part);
    }
}

/** @param {Date} lastContact */
async function refresh(lastContact) {
    const banner = /** @type {HTMLElement} */ (document.getElementById("lost"));
    try {
        const response = await fetch(location.pathname, { cache: "no-store", signal: AbortSignal.timeout(TIMEOUT_MS) });
        update(new DOMParser().parseFromString(await response.text(), "text/html"));
        lastContact = new Date();
        banner.hidden = true;
    } catch {
        const time = lastContact.toISOString().slice(11, 19);
        if (banner.hidden) banner.textContent = `! The node has not answered since ${time} UTC. This page is out of date.`;
        banner.hidden = false;
    }
    setTimeout(refresh, PAUSE_MS, lastContact);
}

setTimeout(refresh, PAUSE_MS, new Date());
