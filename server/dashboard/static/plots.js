// Draws what a service has used against its limit, and says the same in words.
"use strict";

const PLOT_SIZE = 100;  // the width and height of the viewBox
const MAX_GAP = 660;  // seconds without a sample, after which the line is broken

const formatNumber = (number, digits) => number.toLocaleString("en-GB", {maximumFractionDigits: digits});
const AMOUNT_FORMATS = {memory: formatMemory, millicores: formatCores};

function formatMemory(kib) {
  if (kib < 2 ** 10) return `${formatNumber(kib, 0)}\u00a0KiB`;
  if (kib < 2 ** 20) return `${formatNumber(kib / 2 ** 10, 1)}\u00a0MiB`;
  return `${formatNumber(kib / 2 ** 20, 2)}\u00a0GiB`;
}

function formatCores(millicores) {
  const cores = formatNumber(millicores / 1000, millicores < 100 ? 3 : 2);
  return `${cores}\u00a0${cores === "1" ? "core" : "cores"}`;
}

function formatMoment(moment) {
  const time = moment.toLocaleTimeString("en-GB");
  if (moment.toDateString() === new Date().toDateString()) return time;
  return `${moment.toLocaleDateString("en-GB", {day: "numeric", month: "short"})} ${time}`;
}

function drawPlot(figure, samples, answer, exits) {
  figure.hidden = !samples.length;
  if (figure.hidden) return;
  const {resource} = figure.dataset;
  const limit = answer[resource];  // 0 for none
  const peak = samples.reduce((highest, each) => each[resource] > highest[resource] ? each : highest);
  const start = Math.min(samples[0].time, answer.now - 1);
  const top = Math.max(limit, peak[resource], 1);  // an earlier revision can have had a higher limit
  const x = time => (PLOT_SIZE * (time - start) / (answer.now - start)).toFixed(2);
  const y = amount => (PLOT_SIZE * (1 - amount / top)).toFixed(2);

  // Memory stays as it is until the next sample. The use of the processor is an average since the sample before.
  const steps = samples.map((sample, index) => {
    if (!index || sample.time - samples[index - 1].time > MAX_GAP) return `M${x(sample.time)} ${y(sample[resource])}`;
    if (resource === "memory") return `H${x(sample.time)}V${y(sample.memory)}`;
    return `V${y(sample.millicores)}H${x(sample.time)}`;
  });
  const last = samples.at(-1);
  const isCurrent = answer.now - last.time <= MAX_GAP;
  if (isCurrent) steps.push(`H${PLOT_SIZE}`);
  $(".usage", figure).setAttribute("d", steps.join(""));
  $(".limit", figure).setAttribute("d", limit ? `M0 ${y(limit)}H${PLOT_SIZE}` : "");
  const marks = exits.filter(time => start <= time && time <= answer.now).map(time => `M${x(time)} 0V${PLOT_SIZE}`);
  $(".exits", figure).setAttribute("d", marks.join(""));
  $(".marks", figure).hidden = !marks.length;

  const format = AMOUNT_FORMATS[resource];
  const amount = format(isCurrent ? last[resource] : 0);
  $(".amount", figure).textContent = limit ? `${amount} of ${format(limit)}` : amount;
  const peakTime = formatMoment(new Date(peak.time * 1000));
  $(".peak", figure).textContent = peak[resource] ? `Peak: ${format(peak[resource])} at ${peakTime}` : "Idle all the time";
  $(".start", figure).textContent = formatMoment(new Date(start * 1000));
}
