// A redraw replaces or moves elements, and a browser then drops the focus to the body, where a user of the keyboard must start over.

const controls = "a[href], button, summary, [tabindex]";

// roleOf describes an element in a way that also fits its replacement.
const roleOf = element => JSON.stringify([
  element.closest("details, tr")?.querySelector("h3, th, td")?.textContent, element.tagName, element.getAttribute("class"), element.title]);

// bookmarkFocus returns a function that gives the focus back to the element that has it now. If that has gone, the focus goes to its
// replacement, or to the control that has its place, or to the part of the page in which it was.
export function bookmarkFocus() {
  const focused = document.activeElement, role = roleOf(focused);
  const part = focused.parentElement?.closest("section, nav") ?? document.body;
  const place = [...part.querySelectorAll(controls)].indexOf(focused);
  return () => {
    const present = [...part.querySelectorAll(controls)].filter(element => element.checkVisibility());
    const alike = present.filter(element => roleOf(element) === role);
    const heir = focused.isConnected ? focused : alike[0] ?? present[Math.min(place, present.length - 1)] ?? part;
    if (heir === part) part.tabIndex = -1;
    heir.focus({ preventScroll: true });
  };
}

// keepingFocus calls redraw, and repairs the focus if that has dropped it.
export function keepingFocus(redraw) {
  if (document.activeElement === document.body) return redraw();
  const restore = bookmarkFocus();
  redraw();
  if (document.activeElement === document.body) restore();
}
