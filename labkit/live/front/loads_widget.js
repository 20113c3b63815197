// Feed the scrolling load chart from a kernel, as the front end of an anywidget.
import { LoadsChart } from "./loads_chart.js";

function render({ model, el }) {
  const chart = new LoadsChart(el);
  const show = () => chart.show(JSON.parse(model.get("frame")));
  model.on("change:frame", show);
  show();
  return () => chart.close();
}

export default { render };
