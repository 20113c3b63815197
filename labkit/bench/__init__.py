"""Measurements of the lab and of RabbitMQ's settings on this machine.

``report``         runs the sections: ``python3 -m labkit bench``
``results``        numbers and speed ratios, with their goals
``clients``        times a consumer in its own process, and compares clients
``consumers``      that process, with the lab's worker and pika's connections
``other_clients``  consumers written with other Python clients
``counter``        counts and times a consumer's messages
``dispatch``       prefetch 1 compared with the greedy schedule
``race``           racing strategies compared with running them in turn
``model``          the speed of the dispatch model
``model_accuracy`` the dispatch model compared with the broker
``live_view``      throughput with and without the live view
``picture``        how smoothly a browser draws the live view
``hands_on``       how quickly a click shows in the hands-on panel
``voting``         how quickly the votes of 300 phones are counted
``browser``        starts Chromium for those three
``watching``       what one sample of ``labkit loads`` costs
``cluster``        throughput and failover of a cluster
``overhead``       the cost of charts, task parsing and the command line
``frames``         how the time to build a DataFrame grows
``verdict``        how long the judge takes for all of its trials
``startup``        how long the lab takes to start
``costs``          the speed of each setting, for lesson 12
"""
