"""Watch workers that the lab didn't start, using nothing but the management API.

``address``      finds the API and the login
``readings``     turns the API's reports into each worker's counts over time
``windows``      measures what happened in a stretch of readings
``diagnosis``    decides what the readings show
``findings``     the wording of each problem's fix, and its lesson
``queue_watch``  ties these together, and keeps the samples for the chart
``summary``      the table and the findings, as text
``sample_file``  the samples, as CSV
"""
