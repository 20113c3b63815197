"""What several commands share: common options, finding and stopping the broker, Ctrl-C, and invalid arguments."""
