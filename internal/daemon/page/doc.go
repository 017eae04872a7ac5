// Package page is the page in the browser: what a controller knows of the fleet,
// made for people who look. It is served by the controller's process.
//
// One value, the Model, is made from one fleet.State by Of; the HTML, and the JSON at
// /v1/fleet, are the same Model. A HostModel is that of one host with its windows,
// at /v1/hosts/NAME. docs/4-operate/web-ui.md describes both; keys are added, never renamed.
//
// The first page begins with view.Answer, in the words of status, and adds no judgement of its own. The hosts, their
// links, the decision's codes and the history follow.
//
// What it holds to:
//
//   - Without an Owner it changes nothing, and takes only GET and HEAD. With one, a change has
//     a preview. Its form must come from this process and from a page of its own, be at most
//     ten minutes old, and have a name. The history keeps that name, and the caller's address.
//   - A confirmation acts once, whether it comes as a form or through the API: see once.go.
//   - All text from the fleet (names, errors, reasons, notes) is escaped by
//     html/template and never put together as HTML; the script makes no HTML either.
//   - The policy is strict: no inline script or style, nothing from elsewhere, no
//     frame, no HTML from strings (Trusted Types).
//   - A request whose Host is a name that is not ours is refused, so that no page of
//     somebody else's reads this one through DNS.
//   - On another address than loopback there is only mutual TLS with the roster's
//     keys, as with agents: Listen sees to it. The exception is the Tailscale address,
//     where tailscaled names each caller: see NewForTailnet.
//   - The API (openapi.yaml) has the same actions and access rules. It takes JSON with a
//     digest instead of a form.
//   - The page works without its script: it is then loaded again every five seconds.
//     With it, the page is fetched every two seconds and what differs is put in place,
//     so focus, scroll and selection stay.
//   - How old the figures are is always in sight, and that they are not those of now
//     is said in words once the controller does not answer or its rounds stop.
//
// Nothing is said by colour alone: every state has a word and a shape.
//
// Bounds: a request's headers 16 KiB, a form 4 KiB, 32 connections, an answer's time 30 s, or 2 minutes for a
// change; History keeps 300 events; of a fleet with more than five voters only the links that are
// not well are labelled in the picture, and all are in its table.
//
// These choices may look like mistakes:
//
//   - The browser polls every two seconds, because a stream that broke behind ssh is noticed late.
//   - The agent asks tailscaled who calls, and the controller does not. With Unix sockets the controller could reach systemd's
//     bus.
package page
