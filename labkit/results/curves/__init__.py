"""The results of a study: how each strategy does across seeds, and across the values of one setting.

``chance``  computes confidence intervals, and tells a real difference from luck
``curves``  holds the samples, and decides who leads at each point
``text``    puts that into sentences, tables and a CSV file
"""
