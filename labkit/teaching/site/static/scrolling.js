// Lets the keyboard reach code, tables and outputs that scroll. Those that fit stay out of the Tab key's way.

const overflows = new ResizeObserver((entries) => {
  for (const { target } of entries) {
    if (target.scrollWidth > target.clientWidth || target.scrollHeight > target.clientHeight) target.tabIndex = 0;
    else target.removeAttribute("tabindex");
  }
});

for (const block of document.querySelectorAll("pre, .table-wrapper, .cell_output .output")) overflows.observe(block);
