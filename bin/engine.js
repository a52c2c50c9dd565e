// The one thing that a launcher does for V8 before a program opens a database. See docs/internals/startup.md.

/**
 * V8 discards all optimised code that reads typed arrays when a process transfers its first buffer, which the database
 * does after some hundred writes. Transferring one before anything is optimised avoids compiling twice.
 */
function transferFirstBuffer() {
  const buffer = new ArrayBuffer(1);
  structuredClone(buffer, { transfer: [buffer] });
}

module.exports = { transferFirstBuffer };
