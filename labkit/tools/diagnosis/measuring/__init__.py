"""Turn a queue's reports into counts over time, and measure what happened, without a broker or a clock."""
